/*
 * readable: decides when a restarted member may answer from its own state again.
 *
 * All that the member has shown before its restart is in the log that it found, but it may have
 * forgotten that the last entries are committed, and only a leader can confirm them. The member
 * waits for that if it can, so that its answers do not go back in time. But services must be able
 * to start during an outage, so after an election timeout without a leader, it answers from the
 * entries that it knows to be committed.
 */
#include <sys/param.h>

#include "raft/member_internal.h"

void member_set_required_index(struct member *member, uint64_t index) {
    member->start.required_index = index;
}

/* Whatever was committed of the old log comes before an entry of a later term. An entry of the same
 * term says nothing. */
static bool has_applied_old_log(const struct member *member) {
    return member->applied_index >= member->start.last_index ||
           member->applied_term > member->start.last_term;
}

uint64_t readable_deadline(const struct member *member) {
    if (member->applied_index < MAX(member->commit_index, member->start.required_index) ||
        member_is_leader(member) || (member->withdrawal.own.impairments & IMPAIRMENT_REPAIRING))
        return UINT64_MAX;
    return MAX(member->start.time, member->leader_heard) + member->election_timeout;
}

void readable_advance(struct member *member) {
    if (!member->readable)
        member->readable =
            has_applied_old_log(member) || readable_deadline(member) <= member_now(member);
}
