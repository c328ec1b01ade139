#include "service/core/slow.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "base/memory.h"
#include "service/core/core.h"
#include "service/core/stream.h"

enum {
    SAMPLES_PER_THRESHOLD = 20,
    TIMER_SLACK_MS = 20, /* a sample that is later than this shows that the loop did not run */
    ACTIVITIES_MAX = 8,
};

static const char on_the_loop[] = "waiting for the event loop";

struct call_profile {
    uint64_t until;     /* the host time up to which the profile is complete */
    const char *latest; /* the activity at that time */
    size_t count;
    struct {
        const char *name;
        uint64_t ms;
    } activities[ACTIVITIES_MAX];
};

static uint64_t interval_of(const struct service *service) {
    return MAX(service->slow.threshold_ms / SAMPLES_PER_THRESHOLD, 1);
}

/* Whether the call is this node's own status request. Each scrape of the metrics causes one, which
 * waits for every silent member. */
static bool is_own_status_request(const struct call *call) {
    return call->request->body_case == RAFTKV__V1__REQUEST__BODY_STATUS && call->caller.door &&
           strcmp(call->caller.door, DOOR_NODE) == 0;
}

static bool is_expected_to_be_slow(const struct call *call) {
    return !call->kind || (call->kind->flags & REQUEST_OPERATION) ||
           request_awaits(call->request) || request_has_password(call->request) ||
           is_own_status_request(call) || stream_has_begun(call->stream) ||
           request_is_deferrable(call->request);
}

static struct call_profile *profile_of(struct call *call) {
    if (!call->profile) {
        call->profile = xmalloc(sizeof *call->profile);
        *call->profile = (struct call_profile){.until = call->begun, .latest = on_the_loop};
    }
    return call->profile;
}

static void charge(struct call_profile *profile, const char *activity, uint64_t until) {
    size_t i = 0;

    if (until <= profile->until)
        return;
    while (i < profile->count && profile->activities[i].name != activity)
        i++;
    if (i == ACTIVITIES_MAX)
        profile->activities[--i].name = "in other stages";
    else if (i == profile->count)
        profile->activities[profile->count++].name = activity;
    profile->activities[i].ms += until - profile->until;
    profile->until = until;
}

static void extend(struct call *call, uint64_t now) {
    struct call_profile *profile = profile_of(call);
    uint64_t expected = profile->until + 2 * interval_of(call->service) + TIMER_SLACK_MS;

    charge(profile, profile->latest, MIN(now, expected));
    charge(profile, on_the_loop, now);
}

uint64_t slow_deadline(const struct service *service) {
    const struct call *oldest;

    if (service->slow.threshold_ms == 0 || list_empty(&service->calls))
        return UINT64_MAX;
    oldest = container_of(service->calls.next, struct call, all);
    return MAX(oldest->begun, service->slow.sampled_at) + interval_of(service);
}

void slow_tick(struct service *service) {
    uint64_t now = service->host->now(service->host);

    if (now < slow_deadline(service))
        return;
    service->slow.sampled_at = now;
    LIST_EACH (struct call, call, &service->calls, all) {
        if (call->begun + interval_of(service) > now)
            break; /* the list is in the order of arrival */
        profile_of(call)->latest =
            call->phase->activity ? call->phase->activity(call) : call->phase->name;
        extend(call, now);
    }
}

void slow_report(struct call *call, const char *outcome) {
    struct service *service = call->service;

    if (is_expected_to_be_slow(call))
        return;
    service->slow.count++;
    extend(call, service->host->now(service->host));
    FEATURES_CALL(service, call_was_slow, call, outcome);
}

void slow_describe(const struct call *call, char *text, size_t size) {
    const struct call_profile *profile = call->profile;

    text[0] = '\0';
    for (size_t i = 0, used = 0; i < profile->count && used < size; i++)
        used += (size_t)snprintf(text + used, size - used, "%s%" PRIu64 " ms %s", i > 0 ? ", " : "",
                                 profile->activities[i].ms, profile->activities[i].name);
}
