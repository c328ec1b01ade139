/*
 * Clients put keys with a TTL, delete them, and attach other keys to their leases, during crashes,
 * pauses, partitions and transfers of the leadership. No key may expire early, no lease may be left
 * without a key, and puts with false conditions must not prolong a key.
 */
#include <inttypes.h>

#include "admin.h"
#include "base/memory.h"
#include "model_leases.h"
#include "oracle.h"
#include "proto/requests.h"
#include "requests.h"
#include "scenario.h"

enum {
    VOTERS = 3,
    KEYS = 4,
    VALUE_SIZE = 16,
    STEPS = 300,
    REQUESTS_MAX = 4000,
    SESSION_TTL_MS = 24 * 3600 * 1000,
    ROUNDING_MS = 50,
    LEEWAY = 2 * SECOND, /* for the steps of the lease clock, and for the disks */
};

static const uint64_t ttls_ms[] = {1000, 4000, 8000, 3600 * 1000};

static struct {
    uint64_t ttls_ms[REQUESTS_MAX]; /* by operation; 0: it is no put with a TTL */
    uint64_t operations;
    uint64_t usual_ttls_ms[KEYS];
    struct {
        uint64_t id;
        uint64_t renewed_at; /* when its grant, or the last put with a TTL, was applied */
    } leases[REQUESTS_MAX];
    size_t lease_count;
    uint64_t session, number;
    Raftkv__V1__Request *repeated; /* the last write in the session */
} story;

void scenario_check(void) {
}

/* ---- the log ---- */

static uint64_t *renewed_at(uint64_t lease) {
    size_t i = 0;

    while (i < story.lease_count && story.leases[i].id != lease)
        i++;
    if (i == story.lease_count)
        story.leases[story.lease_count++].id = lease;
    return &story.leases[i].renewed_at;
}

static uint64_t age_ms(uint64_t lease) {
    return (world_now() - *renewed_at(lease)) / MS;
}

static void note_put(const struct version *version) {
    uint64_t ttl_ms = story.ttls_ms[version->operation];

    if (ttl_ms == 0)
        return;
    must(version->lease && model_lease(version->lease)->ttl_ms == ttl_ms,
         "operation %" PRIu64 " did not get its TTL", version->operation);
    *renewed_at(version->lease) = world_now();
}

static void check_key(unsigned key, uint64_t index, bool has_expired) {
    uint64_t lease = model_at(key, has_expired ? index - 1 : index)->lease;
    int64_t left_ms;

    if (lease == 0)
        return;
    left_ms = (int64_t)(model_lease(lease)->ttl_ms - age_ms(lease));
    must(!has_expired || left_ms <= 0, "key %u expires %" PRId64 " ms early", key, left_ms);
    must(model_lease_inherited_ms(lease) + ROUNDING_MS >= left_ms,
         "a new leader would end key %u early", key);
}

static void note_command(uint64_t index, const Raftkv__V1__Command *command) {
    struct changes changes = model_changes(index);
    bool is_expiry = changes.ended_lease && command->end_lease->granted > 0;

    must(command->protocol <= PROTOCOL_MIN, "entry %" PRIu64 " prevents a downgrade", index);
    if (changes.granted_lease)
        *renewed_at(changes.granted_lease) = world_now();
    for (unsigned key = 0; key < KEYS; key++) {
        if (changes.put >> key & 1)
            note_put(model_at(key, index));
        check_key(key, index, is_expiry && changes.deleted >> key & 1);
    }
}

/* ---- requests ---- */

static void check_answer(void *data, const Raftkv__V1__Response *response) {
    const Raftkv__V1__Error *error = response->error;
    const struct machine *asked = data;

    /* No client receives what a crashed node sends while it is freed. */
    if (asked->ghost || story.ttls_ms[response->id] == 0)
        return;
    if (!error)
        must(model_operation(response->id) == response->put->revision,
             "operation %" PRIu64 " is acknowledged at the wrong revision", response->id);
    else
        must(error->reason == RAFTKV__V1__ERROR_REASON__ERROR_REASON_NONE,
             "a put with a TTL fails: %s", error->message);
}

static void ask(struct machine *machine, Raftkv__V1__Request *request) {
    const struct service_caller caller = {
        .door = "", .asker.machine = true, .reply = check_answer, .data = machine};

    if (!machine) {
        requests_free(request);
        return;
    }
    service_handle_for(node_service(machine->node), request, &caller);
    machine_turn(machine);
}

static uint64_t next_operation(void) {
    must(++story.operations < REQUESTS_MAX, "the scenario has sent too many requests");
    return story.operations;
}

static Raftkv__V1__Request *put_with_ttl(unsigned key, uint64_t ttl_ms) {
    Raftkv__V1__Request *request = requests_put(next_operation(), key, VALUE_SIZE);

    story.ttls_ms[request->id] = request->put->ttl_ms = ttl_ms;
    return request;
}

static Raftkv__V1__Request *only_if(bool exists, Raftkv__V1__Request *request) {
    Raftkv__V1__Compare *compare = request->put->only_if = xmalloc(sizeof *compare);

    raftkv__v1__compare__init(compare);
    compare->target_case = RAFTKV__V1__COMPARE__TARGET_EXISTS;
    compare->exists = exists;
    return request;
}

static uint64_t any_ttl_ms(void) {
    return ttls_ms[chance_below(sizeof ttls_ms / sizeof ttls_ms[0])];
}

static Raftkv__V1__Request *draw_put(unsigned key) {
    Raftkv__V1__Request *request =
        put_with_ttl(key, chance_one_in(5) ? any_ttl_ms() : story.usual_ttls_ms[key]);

    if (chance_one_in(3))
        only_if(chance_one_in(2), request);
    if (chance_one_in(4)) {
        request->session = story.session;
        request->number = ++story.number;
        if (story.repeated)
            requests_free(story.repeated);
        story.repeated = requests_copy(request);
    }
    return request;
}

static void transfer_leadership(void) {
    Raftkv__V1__TransferLeadershipRequest body;

    raftkv__v1__transfer_leadership_request__init(&body);
    ask(oracle_leader(),
        requests_copy(REQUEST_OF(TRANSFER_LEADERSHIP, transfer_leadership, &body)));
}

/* Takes a key from its lease, and soon afterwards attaches another one, so that the second write
 * is in flight when the leader sees the lease without keys. */
static void replace_key(unsigned key, uint64_t lease) {
    Raftkv__V1__Request *attach =
        requests_put(next_operation(), (unsigned)chance_below(KEYS), VALUE_SIZE);

    attach->put->lease = lease;
    if (chance_one_in(2))
        ask(oracle_leader(), requests_delete(next_operation(), key));
    scenario_pass(chance_latency(MS / 10, 20 * MS));
    ask(oracle_leader(), attach);
}

static void ask_anything(void) {
    unsigned key = (unsigned)chance_below(KEYS);
    uint64_t lease = model_at(key, model_last())->lease, kind = chance_below(20);
    struct machine *machine = admin_any_member();

    if (kind < 2)
        ask(machine, requests_delete(next_operation(), key));
    else if (kind == 2)
        ask(machine, requests_put(next_operation(), key, VALUE_SIZE));
    else if (kind == 3 && lease)
        ask(machine, requests_revoke_lease(lease));
    else if (kind < 6 && lease)
        replace_key(key, lease);
    else if (kind == 6 && story.repeated)
        ask(machine, requests_copy(story.repeated));
    else
        ask(machine, draw_put(key));
}

/* ---- one seed ---- */

static bool has_key(uint64_t lease) {
    for (unsigned key = 0; key < KEYS; key++)
        if (model_at(key, model_last())->lease == lease)
            return true;
    return false;
}

static bool each_lease_has_a_key(void) {
    for (size_t i = 0; i < story.lease_count; i++) {
        uint64_t lease = story.leases[i].id;

        if (lease != story.session && model_lease_lives(lease) && !has_key(lease))
            return false;
    }
    return true;
}

static bool is_serving(void) {
    return oracle_leader() && oracle_agree();
}

/* Contenders for a key send so many puts that some are always in flight. */
static void contend(void) {
    uint64_t ttl_ms = 1000, holder = story.operations + 1, end, term;

    scenario_complete(put_with_ttl(0, ttl_ms));
    end = world_now() + ttl_ms * MS + LEEWAY;
    term = model_term(model_last());
    while (model_at(0, model_last())->operation == holder && model_term(model_last()) == term) {
        must(world_now() < end, "puts with a false condition prolong the key");
        ask(oracle_leader(), only_if(false, put_with_ttl(0, ttl_ms)));
        scenario_pass(MS);
    }
}

static void repeat_a_put_after_a_transfer(void) {
    uint64_t ttl_ms = 3600 * 1000, lease;

    scenario_complete(put_with_ttl(0, ttl_ms));
    lease = model_at(0, model_last())->lease;
    transfer_leadership();
    scenario_pass(2 * SECOND);
    scenario_wait_for(is_serving, 30, "the members do not agree");
    scenario_complete(put_with_ttl(0, ttl_ms));
    must(model_at(0, model_last())->lease == lease, "a new leader does not reuse the lease");
}

void scenario_run(void) {
    model_set_lease_rules(&(struct model_lease_rules){.applied = note_command});
    scenario_form_cluster(VOTERS, NULL);
    scenario_complete(requests_grant_lease(SESSION_TTL_MS, 0));
    story.session = story.leases[0].id;
    for (unsigned key = 0; key < KEYS; key++)
        story.usual_ttls_ms[key] = any_ttl_ms();
    repeat_a_put_after_a_transfer();
    contend();
    for (unsigned step = 0; step < STEPS; step++) {
        scenario_start_those_due();
        ask_anything();
        scenario_pass(chance_latency(MS / 10, chance_one_in(8) ? 6 * SECOND : 100 * MS));
        if (chance_one_in(20))
            scenario_inject_fault();
        else if (chance_one_in(40))
            transfer_leadership();
        else if (chance_one_in(40) && oracle_leader())
            machine_crash(oracle_leader(), "the power fails");
    }
    scenario_heal();
    scenario_wait_for(is_serving, 120, "the members do not agree");
    scenario_wait_for(each_lease_has_a_key, 30, "a lease is left without a key");
    if (story.repeated)
        requests_free(story.repeated);
}
