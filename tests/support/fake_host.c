#include "fake_host.h"

#include <stdio.h>

#include "base/check.h"

static uint64_t host_now(struct host *host) {
    const struct fake_host *fake = fake_host_of(host);

    return *fake->clock + fake->clock_ahead;
}

static uint64_t host_microseconds(struct host *host) {
    return host_now(host) * 1000;
}

static int64_t host_clock_gain(struct host *host) {
    return fake_host_of(host)->clock_gain;
}

static uint64_t host_wall_clock(struct host *host) {
    const struct fake_host *fake = fake_host_of(host);

    return (uint64_t)(FAKE_HOST_EPOCH + (int64_t)*fake->clock + fake->wall_clock_error);
}

/* Knuth's linear congruential generator. The saved inputs of fuzz_member depend on its numbers. */
static uint64_t host_random(struct host *host) {
    uint64_t *state = fake_host_of(host)->random;

    *state = *state * 6364136223846793005ull + 1442695040888963407ull;
    return *state >> 16;
}

void fake_host_submit(struct host *host, enum lane number, struct job *job) {
    struct fake_host *fake = fake_host_of(host);

    check(fake->allowed_lanes & LANE_BIT(number));
    fake_lane_add(&fake->lanes[number], job);
}

/* Reports no delay: tests hold lanes to choose the order of events, not to imitate a slow disk. */
static uint64_t host_job_age(struct host *host, enum lane lane) {
    (void)host, (void)lane;
    return 0;
}

static void host_wake_at(struct host *host, uint64_t time) {
    fake_host_of(host)->wake_time = time;
}

static size_t host_backlog(struct host *host, uint64_t member_id) {
    (void)member_id;
    return fake_host_of(host)->backlog;
}

static bool host_linked(struct host *host, uint64_t member_id) {
    (void)member_id;
    return !fake_host_of(host)->unlinked;
}

static uint64_t host_link_epoch(struct host *host, uint64_t member_id) {
    (void)host, (void)member_id;
    return 0;
}

static void host_set_peers(struct host *host, const struct peer *peers, size_t count) {
    (void)host, (void)peers, (void)count;
}

void fake_host_fatal(struct host *host, const char *reason) {
    struct fake_host *fake = fake_host_of(host);

    if (fake->fatal++ == 0)
        snprintf(fake->fatal_reason, sizeof fake->fatal_reason, "%s", reason);
}

void fake_host_init(struct fake_host *fake, const uint64_t *clock, uint64_t *random,
                    unsigned allowed_lanes) {
    *fake = (struct fake_host){
        .clock = clock,
        .wake_time = UINT64_MAX,
        .random = random,
        .allowed_lanes = allowed_lanes,
    };
    fake->base = (struct host){
        .reader_lanes = 2,
        .now = host_now,
        .microseconds = host_microseconds,
        .wall_clock = host_wall_clock,
        .clock_gain = host_clock_gain,
        .random = host_random,
        .submit = fake_host_submit,
        .job_age = host_job_age,
        .wake_at = host_wake_at,
        .backlog = host_backlog,
        .linked = host_linked,
        .link_epoch = host_link_epoch,
        .hears = host_linked,
        .set_peers = host_set_peers,
        .fatal = fake_host_fatal,
    };
}

size_t fake_host_run_queued(struct fake_host *fake) {
    size_t queued[LANE_COUNT] = {0}, count = 0;

    for (int i = 0; i < LANE_COUNT; i++)
        for (const struct job *job = fake->lanes[i].first; job; job = job->next)
            queued[i]++;
    for (int i = 0; i < LANE_COUNT; i++)
        for (; queued[i] > 0 && fake_lane_run(&fake->lanes[i]); queued[i]--)
            count += fake_lane_finish(&fake->lanes[i]);
    return count;
}

bool fake_host_drain(struct fake_host *fake) {
    bool any = false;

    for (bool busy = true; busy; any = any || busy) {
        busy = false;
        for (int i = 0; i < LANE_COUNT; i++) {
            fake_lane_run(&fake->lanes[i]);
            busy = fake_lane_finish(&fake->lanes[i]) || busy;
        }
    }
    return any;
}
