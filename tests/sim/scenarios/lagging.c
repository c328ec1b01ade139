/*
 * A follower stays behind its leader, for lack of disk space or bandwidth. Within six seconds it
 * must end its watches and stop being ready. The other members must do neither, and the follower
 * must serve again once it has caught up.
 */
#include "network.h"
#include "oracle.h"
#include "requests.h"
#include "scenario.h"
#include "service/condition.h"
#include "service/watch/watcher.h"

enum { VOTERS = 3, LARGE_VALUE = 8000, NOTICE_SECONDS = 6, SLOW_BYTES_PER_SECOND = 20 * 1000 };

static struct {
    struct machine *follower; /* NULL: all members are well */
    bool is_watched, was_unready;
    bool has_ended[VOTERS + 1];
    uint64_t puts;
} story;

static bool is_ready(const struct machine *machine) {
    return machine->node && !service_refuses(node_service(machine->node), USE_PROBE_READY);
}

static bool all_are_ready(void) {
    return is_ready(&machines[1]) && is_ready(&machines[2]) && is_ready(&machines[3]);
}

void scenario_check(void) {
    story.was_unready |= story.follower && !is_ready(story.follower);
    for (unsigned i = 1; i <= VOTERS && story.is_watched; i++) {
        if (&machines[i] == story.follower)
            continue;
        must(is_ready(&machines[i]), "%s keeps up, but is not ready: %s", machines[i].name,
             service_refuses(node_service(machines[i].node), USE_PROBE_READY));
        must(!story.has_ended[i], "%s keeps up, but has ended its watch", machines[i].name);
    }
}

static void on_watch_response(void *has_ended, const Raftkv__V1__Response *response) {
    if (!response->error)
        return;
    must(response->error->code == RAFTKV__V1__ERROR_CODE__ERROR_CODE_UNAVAILABLE,
         "a watch ends with an error that clients do not retry: %s", response->error->message);
    *(bool *)has_ended = true;
}

static bool takes_all(void *data) {
    (void)data;
    return true;
}

static void watch(struct machine *machine) {
    const struct watcher_options options = {.asker.machine = true,
                                            .send = on_watch_response,
                                            .takes = takes_all,
                                            .data = &story.has_ended[machine->number]};
    Raftkv__V1__Request *request = requests_watch(&(struct requests_options){.keys = 8});

    story.has_ended[machine->number] = false;
    request->id = 1;
    watcher_handle(watcher_new(node_service(machine->node), &options), requests_copy(request));
    requests_free(request);
    machine_turn(machine);
}

static void ignore_response(void *data, const Raftkv__V1__Response *response) {
    (void)data, (void)response;
}

static void write_for(unsigned seconds, size_t size) {
    for (unsigned i = 0; i < 20 * seconds; i++) {
        Raftkv__V1__Request *request = requests_put(++story.puts, (unsigned)chance_below(8), size);

        must(oracle_leader(), "there is no leader");
        scenario_ask(oracle_leader(), request, ignore_response);
        requests_free(request);
        scenario_pass(50 * MS);
    }
}

static void set_reserve(struct machine *machine, uint64_t bytes) {
    machine_crash(machine, "its settings change");
    machine->reserve_bytes = bytes;
    scenario_pass(SECOND);
    scenario_wait_for(all_are_ready, 30, "a restarted member does not become ready");
}

static void form_cluster(void) {
    scenario_form_cluster(VOTERS, NULL);
    scenario_wait_for(all_are_ready, 10, "the members do not become ready");
}

void scenario_run(void) {
    bool lacks_space = chance_one_in(2);
    struct machine *follower;
    uint64_t installs;

    form_cluster();
    follower = &machines[oracle_leader()->number % VOTERS + 1];
    if (lacks_space)
        set_reserve(follower, UINT64_C(1) << 50);
    for (unsigned i = 1; i <= VOTERS; i++)
        watch(&machines[i]);
    story.is_watched = true;
    write_for(NOTICE_SECONDS, 20);

    story.follower = follower;
    installs = follower->installs;
    if (!lacks_space)
        network_narrow(oracle_leader()->number, follower->number, SLOW_BYTES_PER_SECOND, 0);
    write_for(NOTICE_SECONDS, LARGE_VALUE);
    must(story.has_ended[follower->number], "%s stays behind, but keeps its watch", follower->name);
    /* A snapshot from the leader may have brought the follower up to date again. */
    must(!is_ready(follower) || (story.was_unready && follower->installs > installs),
         "%s stays behind, but is ready", follower->name);

    network_widen_all();
    if (lacks_space)
        set_reserve(follower, 0);
    scenario_wait_for(oracle_agree, 120, "the follower does not catch up");
    scenario_wait_for(all_are_ready, 1, "a member that has caught up does not become ready");
    watch(follower);
    story.follower = NULL;
    write_for(NOTICE_SECONDS, 20);
}
