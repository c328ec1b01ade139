/*
 * A node is asked for several times as many sorted lists as it can serve. It must still complete
 * most of the lists that its capacity allows, go on with gets and puts, and refuse nothing once the
 * load is normal again. The clients either state their timeout, or just give up.
 */
#include <inttypes.h>
#include <string.h>

#include "admin.h"
#include "base/memory.h"
#include "model.h"
#include "oracle.h"
#include "proto/bytes.h"
#include "proto/copy.h"
#include "requests.h"
#include "scenario.h"
#include "service/cluster/cluster.h"

enum { KEYS = 48, TIMEOUT_MS = 1000, CLIENTS = 4, PHASE_SECONDS = 10, SHARE_MIN_PERCENT = 70 };

struct list_call {
    struct happening gives_up;
    struct call *call; /* NULL: it has ended */
};

static struct {
    bool states_timeout, repeats;
    uint64_t completed, failed, small_requests;
} story;

static struct machine *const machine = &machines[1];

void scenario_check(void) {
}

static void start_list(void);

static void on_list(void *data, const Raftkv__V1__Response *response) {
    struct list_call *list = data;

    list->call = NULL;
    story.completed += !response->error;
    story.failed += response->error != NULL;
    if (story.repeats)
        start_list();
}

static void give_up(struct happening *happening) {
    struct list_call *list = container_of(happening, struct list_call, gives_up);

    if (list->call) {
        must(!story.states_timeout, "a list was not refused before its deadline");
        service_cancel(node_service(machine->node), list->call);
        story.failed++;
        machine_turn(machine);
    }
    free(list);
}

static void start_list(void) {
    struct list_call *list = xcalloc(1, sizeof *list);
    const struct service_caller caller = {
        .door = "", .asker.machine = true, .reply = on_list, .data = list};
    Raftkv__V1__ListRequest body = RAFTKV__V1__LIST_REQUEST__INIT;
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    char to[8];

    body.to = bytes_field(to, model_key(KEYS, to, sizeof to));
    body.limit = 1;
    body.sort = RAFTKV__V1__SORT_TARGET__SORT_TARGET_VALUE;
    request.timeout_ms = story.states_timeout ? TIMEOUT_MS : 0;
    request.body_case = RAFTKV__V1__REQUEST__BODY_LIST;
    request.list = &body;
    world_at(world_now() + TIMEOUT_MS * MS, &list->gives_up, give_up);
    list->call =
        service_handle_for(node_service(machine->node), message_copy(&request.base), &caller);
}

static void on_small_response(void *data, const Raftkv__V1__Response *response) {
    (void)data;
    must(!response->error, "a small request failed: %s", response->error->message);
}

static void ask(Raftkv__V1__Request *request) {
    request->timeout_ms = TIMEOUT_MS / 2;
    scenario_ask(machine, request, on_small_response);
    requests_free(request);
}

/* Sends lists at a steady rate. The figures count only the time after the first
 * `settle_seconds`. */
static void offer(uint64_t lists_per_phase, unsigned settle_seconds) {
    uint64_t interval = PHASE_SECONDS * SECOND / lists_per_phase;
    uint64_t early = settle_seconds * SECOND / interval;

    for (uint64_t i = 0; i < early + lists_per_phase; i++) {
        if (i == early)
            story.completed = story.failed = 0;
        start_list();
        machine_turn(machine);
        /* Put only keys outside the listed range, so that a list keeps its measured cost. */
        if (i % 16 == 0)
            ask(requests_put(++story.small_requests,
                             (unsigned)chance_between(KEYS, MODEL_KEYS_MAX - 1), 1000));
        if (i % 16 == 8)
            ask(requests_get(++story.small_requests, (unsigned)chance_below(KEYS)));
        scenario_pass(interval);
    }
}

static uint64_t measure_capacity(void) {
    story.repeats = true;
    for (unsigned i = 0; i < CLIENTS; i++)
        start_list();
    machine_turn(machine);
    scenario_pass(PHASE_SECONDS * SECOND);
    story.repeats = false;
    must(story.failed == 0 && story.completed > 50, "the node does not serve a few clients");
    return story.completed;
}

static bool has_alarm(void) {
    Raftkv__V1__MemberStatus *status = service_local_status(node_service(machine->node));
    bool found = strcmp(status->alarm, alarm_name(ALARM_OVERLOADED)) == 0;

    raftkv__v1__member_status__free_unpacked(status, NULL);
    return found;
}

void scenario_run(void) {
    uint64_t capacity;

    machine_count = 1;
    machine_init(machine, 1);
    machine->bootstrap = true;
    machine->lanes[LANE_READERS].latency_low = MS;
    story.states_timeout = chance_one_in(2);
    scenario_start_those_due();
    admin_start(1, false);
    scenario_wait_for(admin_settled, 60, "the cluster does not form");
    for (unsigned key = 0; key < KEYS; key++) {
        ask(requests_put(++story.small_requests, key, 1000));
        scenario_pass(100 * MS);
    }

    capacity = measure_capacity();
    must(!has_alarm(), "a busy node calls itself overloaded");
    offer(chance_between(2, 6) * capacity, 2);
    must(story.completed * 100 >= capacity * SHARE_MIN_PERCENT,
         "the node completed %" PRIu64 " lists, of %" PRIu64 " that it could", story.completed,
         capacity);
    must(has_alarm(), "the node does not report the overload");
    offer(capacity / 2, 2);
    must(story.failed == 0, "%" PRIu64 " lists failed after the overload", story.failed);
    must(!has_alarm(), "the alarm outlasts the overload");
}
