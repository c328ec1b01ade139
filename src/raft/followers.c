/* Read-only queries of what a leader knows about each server. send.c records it. */
#include <sys/param.h>

#include "raft/member_internal.h"

enum { TRANSFER_LAG_MAX = 4096 };

bool member_progress(const struct member *member, uint64_t id, uint64_t *ret_match,
                     uint64_t *ret_last_contact) {
    const struct sender *sender;
    raft_index match = 0;

    if (!member_is_leader(member) || raft_match_index(&member->raft, id, &match) != 0)
        return false;
    sender = member_sender(member, id);
    *ret_match = match;
    *ret_last_contact = sender ? sender->last_contact : 0;
    return true;
}

bool follower_is_live(const struct member *member, uint64_t id) {
    uint64_t match, last_contact;

    if (id == member->id)
        return true;
    return member_progress(member, id, &match, &last_contact) && last_contact > 0 &&
           member_now(member) - last_contact < 2 * member->election_timeout;
}

bool follower_answers(const struct member *member, uint64_t id) {
    return follower_is_live(member, id) &&
           (id == member->id || member->host->linked(member->host, id));
}

uint64_t follower_silence(const struct member *member, uint64_t id) {
    uint64_t match, last_contact = 0;

    if (id == member->id)
        return 0;
    member_progress(member, id, &match, &last_contact);
    if (id == member->promotion.newest)
        last_contact = MAX(last_contact, member->promotion.since);
    return member_now(member) - MAX(last_contact, member->office_since);
}

bool member_hears_majority(const struct member *member) {
    const struct raft_configuration *newest = &member->raft.configuration;
    unsigned voters = 0, heard = 0;

    for (unsigned i = 0; i < newest->n; i++) {
        uint64_t match, last_contact = 0;

        if (newest->servers[i].role != RAFT_VOTER)
            continue;
        voters++;
        heard += newest->servers[i].id == member->id ||
                 (member_progress(member, newest->servers[i].id, &match, &last_contact) &&
                  member_now(member) - last_contact < 3 * member->heartbeat);
    }
    /* A large message does not make a follower seem silent: it holds up all other messages, but the
     * follower replies to each of its parts. */
    return member_is_leader(member) && heard > voters / 2 && !confirm_is_overdue(member);
}

uint64_t follower_lag(const struct member *member, uint64_t id) {
    uint64_t match, last_contact;

    if (!member_progress(member, id, &match, &last_contact))
        return UINT64_MAX;
    return member->entries.last_index - match;
}

bool member_needs_snapshot(const struct member *member, uint64_t id) {
    raft_index match = 0;

    if (!member_is_leader(member) || raft_match_index(&member->raft, id, &match) != 0)
        return false;
    return (libraft_needs_snapshot(&member->raft, match) ||
            repairing_needs_state(member, id, match) || space_offers_state(member, id));
}

bool follower_is_near(const struct member *member, uint64_t id) {
    return follower_lag(member, id) <= TRANSFER_LAG_MAX;
}

bool follower_can_catch_up(const struct member *member, uint64_t id) {
    return follower_is_near(member, id) && !member_needs_snapshot(member, id);
}
