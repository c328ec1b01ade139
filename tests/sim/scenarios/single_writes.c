/*
 * A client writes as raftkvctl does, each time in a new session with an early grant. Each write
 * must take one sync. Then the leader fails at any moment of a write, which must take effect
 * exactly once. It may end with an unknown outcome only if its lease was revoked, and must not be
 * repeated then.
 */
#include <inttypes.h>

#include "model_leases.h"
#include "network.h"
#include "oracle.h"
#include "proto/copy.h"
#include "requests.h"
#include "scenario.h"

enum { VOTERS = 3, SYNC = 20 * MS, TTL_MS = 600 * 1000, WRITES = 12 };

static Raftkv__V1__Response *answer;
static uint64_t last_operation;
static bool compacts; /* whether the log is compacted often, which needs extra syncs */

void scenario_check(void) {
}

static uint64_t draw_sync_time(const struct machine *machine) {
    (void)machine;
    return chance_between(SYNC * 9 / 10, SYNC);
}

static void configure(struct machine *machine) {
    machine->sync_time = draw_sync_time;
    machine->lanes[LANE_LOG].latency_high = machine->lanes[LANE_STATE].latency_high = 200;
    machine->state_table_size = 1024 * 1024; /* otherwise writes would wait for merges */
    if (!compacts)
        return;
    machine->snapshot_entries = chance_between(5, 50);
    machine->trailing_entries = chance_between(1, 10);
}

/* ---- the client ---- */

static void keep_answer(void *data, const Raftkv__V1__Response *response) {
    (void)data;
    answer = message_copy(&response->base);
}

static void lose_answer(void *data, const Raftkv__V1__Response *response) {
    (void)data, (void)response;
}

static struct machine *any_machine(void) {
    struct machine *machine = &machines[chance_between(1, VOTERS)];

    return machine_up(machine) ? machine : oracle_leader();
}

/* Repeats the request until the state machine or an early grant has decided it. Then frees it. */
static enum error_code call(Raftkv__V1__Request *request) {
    enum error_code code;
    unsigned tries = 0;

    do {
        must(++tries < 20, "a request keeps failing: %s", answer->error->message);
        raftkv__v1__response__free_unpacked(TAKE(answer), NULL);
        scenario_ask(any_machine(), request, keep_answer);
        while (!answer)
            must(world_step(), "nothing is left to happen");
        code = answer->error ? (enum error_code)answer->error->code : ERROR_OK;
    } while (code != ERROR_OK && code != ERROR_SESSION_ENDED && code != ERROR_NOT_FOUND);
    requests_free(request);
    return code;
}

static void send_only(Raftkv__V1__Request *request) {
    scenario_ask(any_machine(), request, lose_answer);
    requests_free(request);
}

static uint64_t grant_early(Raftkv__V1__PendingGrant *ret) {
    Raftkv__V1__Request *request = requests_grant_lease(TTL_MS, 0);

    request->grant_lease->early = true;
    must(call(request) == ERROR_OK && answer->grant_lease->pending, "a grant is not early");
    *ret = *answer->grant_lease->pending;
    return answer->grant_lease->lease;
}

static Raftkv__V1__Request *put_in(uint64_t session) {
    Raftkv__V1__Request *request = requests_put(last_operation, 0, 16);

    request->session = session;
    request->number = 1;
    return request;
}

/* ---- without faults ---- */

static void write_in_one_sync(void) {
    Raftkv__V1__PendingGrant pending;
    uint64_t start = world_now(), session = grant_early(&pending);
    Raftkv__V1__Request *revoke = requests_revoke_lease(session);

    last_operation++;
    must(call(put_in(session)) == ERROR_OK, "a put fails");
    must(world_now() - start < SYNC * 3 / 2, "a put waits for more than one sync");
    revoke->revoke_lease->deferrable = true;
    send_only(revoke);
    scenario_pass(chance_latency(MS, 5 * SYNC));
    if (!chance_one_in(4))
        return;
    scenario_pass(12 * SYNC);
    must(!model_lease_lives(session), "a revocation is deferred for too long");
}

/* ---- with faults ---- */

static bool has_leader(void) {
    return oracle_leader() != NULL;
}

static bool is_healthy(void) {
    for (unsigned i = 1; i <= VOTERS; i++)
        if (!machine_up(&machines[i]))
            return false;
    return oracle_agree();
}

static void strike(struct machine *leader) {
    uint64_t kind = chance_below(5);

    if (kind == 0)
        machine_stop(leader);
    else if (kind == 1)
        machine_pause(leader, 4 * SECOND);
    else if (kind == 2)
        scenario_isolate(leader->number, true);
    else
        for (unsigned i = 1; i <= VOTERS; i++)
            if (i == leader->number || kind == 3)
                machine_crash(&machines[i], "the power fails");
}

static void repeat_in_new_session(uint64_t ended, const Raftkv__V1__PendingGrant *pending) {
    Raftkv__V1__Request *request = requests_grant_lease(TTL_MS, 0);

    request->grant_lease->replaces = message_copy(&pending->base);
    must(call(request) == ERROR_OK, "a grant fails");
    if (!answer->grant_lease->lost) {
        must(model_lease(ended), "a lost grant is not reported");
        return;
    }
    must(model_operation(last_operation) == 0, "a put that has taken effect would be repeated");
    must(call(put_in(answer->grant_lease->lease)) == ERROR_OK, "a repeated put fails");
}

static void write_through_failover(void) {
    Raftkv__V1__PendingGrant pending;
    uint64_t session = grant_early(&pending), version = model_at(0, model_last())->version;
    struct machine *leader = oracle_leader();
    bool revokes = chance_one_in(3);

    last_operation++;
    scenario_isolate(leader->number, chance_one_in(3));
    send_only(put_in(session));
    scenario_pass(chance_latency(0, 3 * SYNC));
    strike(leader);
    scenario_pass(5 * SECOND);
    scenario_heal();
    scenario_wait_for(has_leader, 60, "there is no leader");
    if (revokes)
        call(requests_revoke_lease(session));
    if (call(put_in(session)) == ERROR_SESSION_ENDED)
        repeat_in_new_session(session, &pending);
    scenario_wait_for(is_healthy, 60, "the members do not agree");
    scenario_pass(5 * SECOND);
    version = model_at(0, model_last())->version - version;
    must(version == 1 || (version == 0 && revokes), "a put took effect %" PRIu64 " times", version);
    must(!model_lease(session) || model_lease(session)->granted >= pending.index,
         "a grant precedes its predicted index");
}

void scenario_run(void) {
    network_options.delay_high = 200;
    compacts = world_seed() % 2 == 0;
    scenario_form_cluster(VOTERS, configure);
    scenario_pass(5 * SECOND);
    for (unsigned i = 0; i < WRITES && !compacts; i++)
        write_in_one_sync();
    for (unsigned i = 0; i < WRITES; i++)
        write_through_failover();
}
