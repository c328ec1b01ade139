/*
 * The health of a cluster, derived from the status of its members. Nodes compute it for all their
 * interfaces; "raftkvctl health --strict" applies the same rules to a later index.
 */
#pragma once

#include "cluster/alarm.h"
#include "base/released_phrases.h"
#include "proto/unpack.h"

/*
 * Computes the cluster's health from the response to a status request that had `cluster` set. A
 * member counts as behind unless it has applied both `min_index` and the highest due_index among
 * the members that follow the leader. Free the result with raftkv__v1__health__free_unpacked().
 */
Raftkv__V1__Health *health_judge(const Raftkv__V1__StatusResponse *status, uint64_t min_index);

/* Whether a majority of the voters answers, but does not follow one leader that answers too. That
 * is an outage only if it lasts, because the answers look the same while the leader changes. */
bool health_awaits_leader(const Raftkv__V1__StatusResponse *status);

enum health_topic {
    HEALTH_DIFFERENCES = 1 << 0,
    HEALTH_STUCK_TURN = 1 << 1,
    HEALTH_EXPIRING_CLIENTS = 1 << 2,
};
/* Returns only the problems and warnings that health_judge() finds on these topics. */
Raftkv__V1__Health *health_select(const Raftkv__V1__StatusResponse *status, unsigned topics);

/* How the voters stand, from the view of the member that has answered. A sound member follows the
 * leader, is not behind, and has no alarm that keeps the cluster from relying on it. */
struct health_of_voters {
    unsigned count;
    bool self_is_sound;
    bool self_is_linked;  /* in both directions, with each sound voter */
    bool others_are_well; /* all other voters are sound, and linked with each other */
};
struct health_of_voters health_judge_voters(const Raftkv__V1__StatusResponse *status);
/* Returns the number of shared settings in which the members differ, plus 1 if their CRLs do. */
size_t health_count_differences(const Raftkv__V1__StatusResponse *status);
/* Returns the state "unknown", for a node that is not a current member. The problem in the result
 * starts with "<name> is <standing>". */
Raftkv__V1__Health *health_withhold(const Raftkv__V1__MemberStatus *self, const char *standing);
/* "healthy", "degraded", "unavailable" or "unknown". */
const char *health_state_name(Raftkv__V1__HealthState state);
/* Appends a problem. */
void health_add_problem(Raftkv__V1__Health *health, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

bool health_has_alarm(const Raftkv__V1__MemberStatus *member, enum alarm alarm);
/* Whether the leader refuses writes for lack of disk space. It does if at least one voter's disk is
 * full, and the voters that answer and have space are not a majority. */
bool health_lacks_space(const Raftkv__V1__StatusResponse *status);

/* Whether the member is running with a damaged file of keys or values. */
bool health_has_unreadable_keys(const Raftkv__V1__MemberStatus *member);
/* Whether the member's clock shows about this time, in seconds since 1970. */
bool health_clock_agrees(const Raftkv__V1__MemberStatus *member, int64_t time);
