/*
 * Invitations during crashes, partitions and snapshots. For each token, guests with different keys
 * race through different members, and repeat their requests until they get a final answer. One more
 * guest has a wrong secret. Some tokens are revoked or expire meanwhile, and one adds a node.
 * Certificates are revoked at the same time, and users are removed; see revocations.h and
 * removals.h.
 *
 * Usage: test_invitations [FIRST-SEED LAST-SEED]
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <inttypes.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "admin.h"
#include "cluster/invitation_token.h"
#include "tests/defects/defects.h"
#include "base/journal.h"
#include "clients.h"
#include "faults.h"
#include "kv/invitations.h"
#include "oracle.h"
#include "proto/bytes.h"
#include "removals.h"
#include "revocations.h"
#include "store/fs/hooks.h"
#include "tests/support/fake_signer.h"

enum { VOTERS = 3, ROUNDS = 12, KEYS = 3, FORGER = KEYS, FAULTS_SEC = 15, SHORT_TTL_MS = 1000 };

struct guest {
    struct round *round;
    char key[8];
    unsigned certificates;
    bool too_late; /* its request began after the token was revoked or had expired */
    bool done;
    struct happening happening;
};

/* One invitation. The first is for the machine that is not a member. */
static struct round {
    char name[16];
    bool is_node, short_lived, will_be_revoked, revoked;
    struct invitation_token token;
    uint64_t expires; /* milliseconds since the epoch */
    struct guest guests[KEYS + 1], *winner;
    struct happening happening;
} rounds[ROUNDS];

static uint64_t first_seed = 1, last_seed = 10;

/* Sends the request to any member. If none is available, told() gets NULL, as after a crash. */
static void ask(const Raftkv__V1__Request *request, bool as_guest, service_reply told, void *data) {
    struct machine *machine = admin_any_member();

    if (!machine) {
        told(data, NULL);
        return;
    }
    service_set_signer(node_service(machine->node), &fake_signer);
    clients_ask_on(machine, NULL, &(struct asker){.machine = !as_guest, .guest = as_guest},
                   requests_copy(request), chance_latency(100 * MS, 10 * SECOND), told, data);
    machine_turn(machine);
}

static void soon(struct happening *happening, void (*happen)(struct happening *happening)) {
    world_after(chance_latency(MS, SECOND), happening, happen);
}

static bool is_refusal(const Raftkv__V1__Response *response) {
    return response && response->error &&
           response->error->code == RAFTKV__V1__ERROR_CODE__ERROR_CODE_PERMISSION_DENIED;
}

/* ---- guests ---- */

static void present(struct happening *happening);

static bool is_forger(const struct guest *guest) {
    return guest == &guest->round->guests[FORGER];
}

static void check_certificate(struct guest *guest, const Raftkv__V1__UseInvitationResponse *body) {
    struct round *round = guest->round;
    _cleanup_free_ char *expected = xasprintf("%s %s", round->name, guest->key);

    must(!is_forger(guest), "a wrong secret was accepted for %s", round->name);
    must(!guest->too_late, "the token of %s worked after it had ended", round->name);
    must(!round->winner || round->winner == guest, "the token of %s worked twice", round->name);
    must(strcmp(body->certificate, expected) == 0, "%s got a wrong certificate", round->name);
    must(strcmp(body->authority_key, round->is_node ? FAKE_AUTHORITY_KEY : "") == 0,
         "only nodes must get the CA's key");
    round->winner = guest;
    guest->certificates++;
}

/* Handles the response to a guest. The guest that wins the token requests its certificate twice. If
 * it is a node, it then asks to be added as a voter. */
static void presented(void *data, const Raftkv__V1__Response *response) {
    struct guest *guest = data;
    const struct round *round = guest->round;

    if (is_refusal(response)) {
        must(round->winner != guest || round->will_be_revoked || round->short_lived,
             "the winner for %s was refused: %s", round->name, response->error->message);
        guest->done = true;
    } else if (response && response->body_case == RAFTKV__V1__RESPONSE__BODY_USE_INVITATION) {
        check_certificate(guest, response->use_invitation);
        guest->done = guest->certificates == 2 && !round->is_node;
    } else {
        guest->done = response && !response->error;
    }
    if (!guest->done)
        soon(&guest->happening, present);
}

static void present(struct happening *happening) {
    struct guest *guest = container_of(happening, struct guest, happening);
    Raftkv__V1__AddInvitedVoterRequest add = RAFTKV__V1__ADD_INVITED_VOTER_REQUEST__INIT;
    Raftkv__V1__UseInvitationRequest use;
    Raftkv__V1__InvitationProof proof = RAFTKV__V1__INVITATION_PROOF__INIT;
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    const struct round *round = guest->round;
    struct invitation_token token = round->token;

    token.secret[0] ^= is_forger(guest);
    proof.cluster_id = token.cluster_id;
    proof.id = token.id;
    proof.secret = bytes_field(token.secret, sizeof token.secret);
    raftkv__v1__use_invitation_request__init(&use);
    use.proof = add.proof = &proof;
    use.certificate_request = guest->key;
    use.peer_address = round->is_node ? machines[machine_count].address : "";
    if (guest->certificates < 2) {
        request.body_case = RAFTKV__V1__REQUEST__BODY_USE_INVITATION;
        request.use_invitation = &use;
    } else {
        request.body_case = RAFTKV__V1__REQUEST__BODY_ADD_INVITED_VOTER;
        request.add_invited_voter = &add;
    }
    guest->too_late = round->revoked || FAKE_HOST_EPOCH + world_now() / MS >= round->expires;
    ask(&request, true, presented, guest);
}

/* ---- the administrator ---- */

static void revoke_round(struct happening *happening);
static void invite(struct happening *happening);

static void revoked(void *data, const Raftkv__V1__Response *response) {
    struct round *round = data;

    round->revoked = response && !response->error;
    if (!round->revoked)
        soon(&round->happening, revoke_round);
}

static void revoke_round(struct happening *happening) {
    struct round *round = container_of(happening, struct round, happening);
    Raftkv__V1__RevokeInvitationRequest body = RAFTKV__V1__REVOKE_INVITATION_REQUEST__INIT;
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;

    body.id = round->token.id;
    request.body_case = RAFTKV__V1__REQUEST__BODY_REVOKE_INVITATION;
    request.revoke_invitation = &body;
    ask(&request, false, revoked, round);
}

static void invited(void *data, const Raftkv__V1__Response *response) {
    struct round *round = data;
    uint64_t start = chance_latency(MS, 3 * SECOND);
    struct failure failure;

    if (!response || response->error) {
        soon(&round->happening, invite);
        return;
    }
    must(invitation_token_parse(response->create_invitation->token, &round->token, &failure) == 0,
         "%s", failure.message);
    round->expires = response->create_invitation->invitation->expires * 1000;
    for (unsigned i = 0; i <= KEYS; i++) {
        struct guest *guest = &round->guests[i];

        guest->round = round;
        snprintf(guest->key, sizeof guest->key, "key%u", i);
        world_after(start + chance_below(MS), &guest->happening, present);
    }
    if (round->will_be_revoked)
        soon(&round->happening, revoke_round);
}

static void invite(struct happening *happening) {
    struct round *round = container_of(happening, struct round, happening);
    Raftkv__V1__CreateInvitationRequest body;
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;

    raftkv__v1__create_invitation_request__init(&body);
    body.kind = round->is_node ? INVITATION_KIND(NODE) : INVITATION_KIND(USER);
    body.name = round->name;
    body.ttl_ms = round->short_lived ? SHORT_TTL_MS : 0;
    request.body_case = RAFTKV__V1__REQUEST__BODY_CREATE_INVITATION;
    request.create_invitation = &body;
    ask(&request, false, invited, round);
}

/* ---- one seed ---- */

static bool is_settled(void) {
    return admin_settled() && oracle_agree();
}

static bool all_are_done(void) {
    for (size_t i = 0; i < ROUNDS; i++)
        for (size_t j = 0; j <= KEYS; j++)
            if (!rounds[i].guests[j].done)
                return false;
    return true;
}

static void run_until(bool (*condition)(void), const char *what) {
    uint64_t end = world_now() + 180 * (uint64_t)SECOND;

    while (!condition())
        must(world_now() < end && world_step(), "%s", what);
}

static void form_cluster(void) {
    machine_count = VOTERS + 1;
    for (unsigned i = 1; i <= machine_count; i++) {
        machine_init(&machines[i], i);
        machines[i].bootstrap = i == 1;
        machines[i].snapshot_entries = chance_between(5, 50);
        machines[i].trailing_entries = chance_between(1, 10);
    }
    for (unsigned i = 1; i <= machine_count; i++)
        machine_start(&machines[i]);
    admin_start(VOTERS, false);
    run_until(is_settled, "the cluster does not form");
}

/* Invites the node before the faults begin. With faults, an earlier attempt to invite it could take
 * effect late, and revoke the node's token. */
static void plan_rounds(void) {
    rounds[0].is_node = true;
    strcpy(rounds[0].name, machines[machine_count].name);
    invite(&rounds[0].happening);
    while (rounds[0].token.id == 0)
        must(world_step(), "the node is not invited");
    for (unsigned i = 1; i < ROUNDS; i++) {
        snprintf(rounds[i].name, sizeof rounds[i].name, "user%u", i % 4);
        rounds[i].short_lived = chance_one_in(5);
        rounds[i].will_be_revoked = chance_one_in(4);
        world_after(chance_below(FAULTS_SEC * (uint64_t)SECOND), &rounds[i].happening, invite);
    }
}

static void remark_line(void *data, int priority, const char *message, const char *const *fields,
                        size_t count) {
    (void)data, (void)priority, (void)fields, (void)count;
    remark("%s", message);
}

static void run_seed(uint64_t seed) {
    const struct clients_options clients = {
        .count = 2, .pause = 300 * MS, .requests = {.keys = 4, .value_max = 100}};

    journal_set_sink(remark_line, NULL, "console");
    store_hooks_init();
    world_init(seed, false);
    oracle_init();
    removals_init();
    form_cluster();
    removals_start(FAULTS_SEC * (uint64_t)SECOND);
    revocations_start(FAULTS_SEC * (uint64_t)SECOND);
    plan_rounds();
    clients_start(&clients);
    must(faults_choose("crash,crash-all,stop,pause,block,heal,break,lag,slow,full"), "no faults");
    faults_start();
    for (uint64_t end = world_now() + FAULTS_SEC * (uint64_t)SECOND; world_now() < end;)
        must(world_step(), "nothing is left to happen");
    faults_stop();
    clients_stop();
    run_until(all_are_done, "a guest gets no final answer");
    run_until(revocations_are_done, "a revocation does not take effect");
    run_until(removals_are_done, "a user is not removed, or a member's CRL is not published");
    run_until(is_settled, "the nodes do not come to the same state");
    removals_check();
    for (size_t i = 0; i < ROUNDS; i++)
        must(rounds[i].winner || rounds[i].will_be_revoked || rounds[i].short_lived,
             "no key has won the token of %s", rounds[i].name);
    must(admin_voters() == machine_count, "the invited node is no voter");
    removals_remove_member();
}

/* Runs a seed in a process of its own. Returns whether it passed, and the end of its output. */
static bool passes(uint64_t seed, char ret_output[static BUFSIZ]) {
    FILE *output = tmpfile();
    int status;
    pid_t pid;

    assert_non_null(output);
    fflush(NULL);
    pid = fork();
    assert_true(pid >= 0);
    if (pid == 0) {
        dup2(fileno(output), STDOUT_FILENO);
        run_seed(seed);
        _exit(0); /* crashed nodes leave Berkeley DB's memory behind, so skip the leak check */
    }
    assert_int_equal(waitpid(pid, &status, 0), pid);
    if (fseek(output, 1 - BUFSIZ, SEEK_END) != 0)
        assert_int_equal(fseek(output, 0, SEEK_SET), 0);
    ret_output[fread(ret_output, 1, BUFSIZ - 1, output)] = '\0';
    fclose(output);
    return status == 0;
}

static void exactly_one_key_wins_each_token(void **fixture) {
    char output[BUFSIZ];

    (void)fixture;
    for (uint64_t seed = first_seed; seed <= last_seed; seed++)
        if (!passes(seed, output)) {
            fputs(output, stderr);
            fail_msg("seed %" PRIu64 " has failed", seed);
        }
}

static void a_token_that_works_twice_is_found(void **fixture) {
    char output[BUFSIZ];

    (void)fixture;
    assert_true(defects_choose("token-works-twice"));
    /* Try several seeds. A seed may fail a different check first, if the second guest's key has
     * displaced the first guest's. */
    for (uint64_t seed = 1; passes(seed, output) || !strstr(output, "worked twice"); seed++)
        assert_true(seed < 10);
    defects_turn_off();
}

static void assert_found(const char *defect, const char *symptom) {
    char output[BUFSIZ];

    assert_true(defects_choose(defect));
    for (uint64_t seed = 1; passes(seed, output); seed++)
        assert_true(seed < 10);
    assert_non_null(strstr(output, symptom));
    defects_turn_off();
}

static void an_overwritten_revocation_is_found(void **fixture) {
    (void)fixture;
    assert_found("revocation-overwritten", "worked after its revocation");
}

static void a_revocation_by_a_clone_is_found(void **fixture) {
    (void)fixture;
    assert_found("clone-revokes-original", "certificate 0 was refused");
}

static void a_removal_that_revokes_nothing_is_found(void **fixture) {
    (void)fixture;
    assert_found("removal-revokes-nothing", "admits the certificates of the removed user");
}

static void a_removed_machine_that_stays_admitted_is_found(void **) {
    assert_found("removed-machine-admitted", "admits root of machine");
}

int main(int argc, char **argv) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(exactly_one_key_wins_each_token),
        cmocka_unit_test(a_token_that_works_twice_is_found),
        cmocka_unit_test(an_overwritten_revocation_is_found),
        cmocka_unit_test(a_revocation_by_a_clone_is_found),
        cmocka_unit_test(a_removal_that_revokes_nothing_is_found),
        cmocka_unit_test(a_removed_machine_that_stays_admitted_is_found),
    };

    world_fix_addresses(argv);
    if (argc == 3) {
        first_seed = strtoull(argv[1], NULL, 10);
        last_seed = strtoull(argv[2], NULL, 10);
    }
    return cmocka_run_group_tests(tests, NULL, NULL);
}
