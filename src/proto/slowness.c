#include "proto/slowness.h"

#include <inttypes.h>
#include <sys/param.h>

#include "base/memory.h"

enum { SLOW_US = 100 * 1000 };

static bool counts(const Raftkv__V1__MemberStatus *member) {
    return member->answers && member->role == RAFTKV__V1__ROLE__ROLE_VOTER;
}

/* How long the leader waits until the member has stored an entry. */
static uint64_t store_time(const Raftkv__V1__MemberStatus *member) {
    return (uint64_t)member->sync_microseconds + member->round_trip_microseconds;
}

/* Returns the time within which a majority has stored an entry, or 0 if none answers. */
static uint64_t majority_time(const Raftkv__V1__StatusResponse *status) {
    uint64_t shortest = UINT64_MAX;
    size_t voters = 0;

    for (size_t i = 0; i < status->n_members; i++)
        voters += status->members[i]->role == RAFTKV__V1__ROLE__ROLE_VOTER;
    for (size_t i = 0; i < status->n_members; i++) {
        const uint64_t time = store_time(status->members[i]);
        size_t done = 0;

        for (size_t j = 0; j < status->n_members; j++)
            done += counts(status->members[j]) && store_time(status->members[j]) <= time;
        if (done > voters / 2)
            shortest = MIN(shortest, time);
    }
    return shortest == UINT64_MAX ? 0 : shortest;
}

static void add_cause(char **causes, const char *what, const char *name, uint32_t microseconds) {
    _cleanup_free_ char *before = *causes;

    *causes = xasprintf("%s%s%s %s (%" PRIu32 " ms)", before ?: "", before ? ", " : "", what, name,
                        microseconds / 1000);
}

char *slowness_explain(const Raftkv__V1__StatusResponse *status,
                       const Raftkv__V1__MemberStatus *leader) {
    const uint64_t majority = majority_time(status), total = MAX(majority, store_time(leader));
    _cleanup_free_ char *causes = NULL;

    if (total < SLOW_US)
        return NULL;
    for (size_t i = 0; i < status->n_members; i++) {
        const Raftkv__V1__MemberStatus *member = status->members[i];
        const uint64_t time = store_time(member);

        /* A slow follower does not matter while a majority is fast. A slow leader always does. */
        if (!counts(member) || time < SLOW_US || (member != leader && majority < SLOW_US))
            continue;
        if (member->sync_microseconds >= time / 4)
            add_cause(&causes, "the disk of", member->name, member->sync_microseconds);
        if (member->round_trip_microseconds >= time / 4)
            add_cause(&causes, "the line to", member->name, member->round_trip_microseconds);
    }
    if (!causes)
        return NULL;
    return xasprintf("Writes take at least %" PRIu64 " ms, because of %s.", total / 1000, causes);
}
