/*
 * Wall clocks that are set forward and back, while the leader changes and members restart. A client
 * with a right clock asks for the revision at past times. Each answer must have the writes that
 * were really made before that time, and no later ones; and right clocks must get an answer.
 */
#include <inttypes.h>

#include "admin.h"
#include "oracle.h"
#include "proto/requests.h"
#include "requests.h"
#include "scenario.h"

enum {
    VOTERS = 3,
    KEYS = 8,
    VALUE_SIZE = 24,
    STEPS = 40,
    WRITES_MAX = 6 * STEPS,
    ATTEMPTS = 30,
    TOLERANCE_SEC = 2,
};

static struct {
    struct write {
        uint64_t revision, begun, ended; /* real times, not those of a node's clock */
    } writes[WRITES_MAX];
    size_t count;
    uint64_t puts;

    bool answered, refused;
    uint64_t revision, now; /* of the last response */
} story;

void scenario_check(void) {
}

static uint64_t real_time(void) {
    return (FAKE_HOST_EPOCH + world_now() / MS) / 1000;
}

static void take_response(void *data, const Raftkv__V1__Response *response) {
    (void)data;
    story.answered = true;
    story.refused = response->error;
    if (response->body_case == RAFTKV__V1__RESPONSE__BODY_PUT)
        story.revision = response->put->revision;
    if (response->body_case == RAFTKV__V1__RESPONSE__BODY_REVISION_TIME) {
        story.revision = response->revision_time->revision;
        story.now = response->revision_time->now;
    }
}

static bool is_answered(void) {
    return story.answered;
}

static struct machine *any_machine(void) {
    return &machines[chance_between(1, VOTERS)];
}

static bool succeeds(Raftkv__V1__Request *request) {
    story.answered = false;
    scenario_ask(any_machine(), request, take_response);
    scenario_wait_for(is_answered, 60, "a request gets no response");
    return !story.refused;
}

static void put(void) {
    for (unsigned attempt = 0;; attempt++) {
        Raftkv__V1__Request *request =
            requests_put(++story.puts, (unsigned)chance_below(KEYS), VALUE_SIZE);
        const uint64_t begun = real_time();
        const bool written = succeeds(request);

        requests_free(request);
        if (written) {
            story.writes[story.count++] = (struct write){story.revision, begun, real_time()};
            break;
        }
        must(attempt < ATTEMPTS, "no write succeeds");
        scenario_pass(SECOND);
    }
    scenario_wait_for(oracle_agree, 60, "the members do not agree");
}

static bool finds_revision(uint64_t time) {
    Raftkv__V1__RevisionTimeRequest body = RAFTKV__V1__REVISION_TIME_REQUEST__INIT;
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;

    body.time = time;
    request.body_case = RAFTKV__V1__REQUEST__BODY_REVISION_TIME;
    request.revision_time = &body;
    return succeeds(&request);
}

/* Checks the revision that the cluster reports for `time`. Returns false if there is none, or if
 * the leader's clock differs from the real time, in which case raftkvctl also rejects the
 * answer. */
static bool check_time(uint64_t time) {
    if (!finds_revision(time) || story.now + TOLERANCE_SEC < real_time() ||
        story.now > real_time() + TOLERANCE_SEC)
        return false;
    for (const struct write *write = story.writes; write < story.writes + story.count; write++)
        must(write->revision <= story.revision ? write->begun < time + TOLERANCE_SEC
                                               : write->ended + TOLERANCE_SEC >= time,
             "the time %" PRIu64 " has revision %" PRIu64 ", but revision %" PRIu64
             " was written at %" PRIu64,
             time, story.revision, write->revision, write->begun);
    return true;
}

static void set_clock(struct machine *machine) {
    const int64_t error = (int64_t)chance_latency(30 * 1000, 400 * UINT64_C(24 * 3600 * 1000));

    if (machine->host.wall_clock_error != 0)
        machine->host.wall_clock_error = 0;
    else
        machine->host.wall_clock_error = chance_one_in(2) ? error : -error;
}

static void settle(void) {
    scenario_wait_for(oracle_agree, 60, "the members do not agree");
    scenario_pass(3 * SECOND);
}

/* Causes a random fault. Each fault ends with a write, from which members learn the leader's
 * clock. */
static void disturb(void) {
    struct machine *leader = oracle_leader() ?: any_machine();

    switch (chance_below(5)) {
    case 0:
        set_clock(leader);
        return;
    case 1:
        set_clock(any_machine());
        return;
    case 2:
        scenario_isolate((unsigned)(leader - machines), true);
        scenario_pass(10 * SECOND);
        scenario_heal();
        break;
    case 3:
        machine_crash(leader, "the power fails");
        scenario_pass(10 * SECOND);
        scenario_start_those_due();
        break;
    default:
        return;
    }
    settle();
    put();
}

static void form_cluster(void) {
    machine_count = VOTERS;
    for (unsigned i = 1; i <= VOTERS; i++) {
        machine_init(&machines[i], i);
        machines[i].bootstrap = i == 1;
        machines[i].history_ms = chance_between(20, 600) * 1000;
    }
    scenario_start_those_due();
    admin_start(VOTERS, false);
    scenario_wait_for(admin_settled, 60, "the cluster does not form");
    settle();
    put();
}

/* Corrects the wall clock as NTP does: it and the monotonic clock run a tenth faster or slower
 * until the error is gone. */
static void slew(struct machine *machine, bool writes) {
    const int gain = machine->host.wall_clock_error < 0 ? 100 : -100;

    machine_drift(machine, (unsigned)(1000 + gain));
    while (machine->host.wall_clock_error != 0) {
        const uint64_t end = world_now() + SECOND;

        if (writes && chance_one_in(5))
            put();
        scenario_pass(end > world_now() ? end - world_now() : 0);
        machine->host.wall_clock_error += gain;
        machine->host.clock_gain += gain;
    }
    machine_drift(machine, 1000);
}

static void make_leader(struct machine *machine) {
    Raftkv__V1__TransferLeadershipRequest body;

    raftkv__v1__transfer_leadership_request__init(&body);
    body.name = machine->name;
    for (unsigned attempt = 0; oracle_leader() != machine; attempt++) {
        must(attempt < ATTEMPTS, "the leadership is not transferred");
        (void)succeeds(REQUEST_OF(TRANSFER_LEADERSHIP, transfer_leadership, &body));
        settle();
    }
}

/* Makes a follower the leader after NTP has corrected its clock. Every leader's clock is right in
 * this case, so the cluster must not refuse any time. */
static void lead_after_slewing(void) {
    struct machine *follower = &machines[2];
    uint64_t time;

    make_leader(&machines[1]);
    follower->host.wall_clock_error = chance_one_in(3) ? 12 * 1000 : -5 * 1000;
    put();
    slew(follower, chance_one_in(2));
    time = real_time();
    make_leader(follower);
    put();
    must(check_time(time), "a time is refused since a follower with a corrected clock leads");
}

void scenario_run(void) {
    uint64_t start;

    form_cluster();
    lead_after_slewing();
    start = real_time();
    for (unsigned step = 0; step < STEPS; step++) {
        disturb();
        if (chance_one_in(2))
            put();
        scenario_pass(chance_between(1, 6) * SECOND);
        for (unsigned i = chance_below(4); i > 0; i--)
            (void)check_time(real_time() - chance_latency(1, real_time() - start + 1));
    }
    for (unsigned i = 1; i <= VOTERS; i++)
        machines[i].host.wall_clock_error = 0;
    put();
    scenario_pass(4 * SECOND);
    start = real_time();
    scenario_pass(4 * SECOND);
    put();
    must(check_time(start), "a time is refused although all clocks have been right since before");
}
