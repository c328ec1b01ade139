/*
 * promotion: the leader promotes each non-voter that is marked so as soon as it has caught up, and
 * removes it if it stays silent. A successor is never removed, so several can be marked.
 */
#include "raft/member_internal.h"

enum {
    PROMOTION_LAG_MAX = 1000,
    PROMOTION_SILENCE_MS = 60 * 1000,
    SUCCESSOR_SILENCE_MS = 10 * 1000,
};

bool member_is_promoting(const struct member *member, const struct server *server) {
    return server->promoting && (!is_successor(server->id) || follower_silence(member, server->id) < SUCCESSOR_SILENCE_MS);
}

const struct server *promotion_pending(const struct member *member) {
    for (size_t i = 0; i < member->committed.count; i++)
        if (member_is_promoting(member, &member->committed.servers[i]))
            return &member->committed.servers[i];
    return NULL;
}

bool promotion_under_way(const struct member *member) {
    for (size_t i = 0; i < member->committed.count; i++)
        if (member->committed.servers[i].promoting)
            return member_is_leader(member);
    return false;
}

static void promote(struct member *member, const struct server *server) {
    struct configuration configuration = member->committed;
    struct journal_event event = JOURNAL_EVENT(MESSAGE_MEMBER_PROMOTED);

    member_event(&event, member, server->name);
    journal_with(LOG_NOTICE, event.fields, "Member %s has caught up and becomes a voter.",
                 server->name);
    configuration_set_role(&configuration, server->id, MEMBER_VOTER, false);
    propose_configuration(member, &configuration);
}

static void give_up(struct member *member, const struct server *server) {
    struct configuration configuration = member->committed;
    struct journal_event event = JOURNAL_EVENT(MESSAGE_MEMBER_GIVEN_UP);

    member_event(&event, member, server->name);
    journal_with(LOG_WARNING, event.fields, "Member %s is not responding and will not be added.",
                 server->name);
    configuration_remove(&configuration, server->id);
    propose_configuration(member, &configuration);
}

static void advance_standby(struct member *member, const struct server *server) {
    uint64_t match, last_contact;

    if (member_newest_configuration_index(member) != member->committed.index || !member->serving ||
        raft_transferee(&member->raft) != 0)
        return;
    if (!member_progress(member, server->id, &match, &last_contact))
        return;
    /* It has to know itself as a standby, so that its vote can be asked for (hazard L33). */
    if (match >= member->committed.index &&
        member->entries.last_index - match <= PROMOTION_LAG_MAX &&
        follower_is_live(member, server->id))
        promote(member, server);
    else if (follower_silence(member, server->id) > PROMOTION_SILENCE_MS &&
             !is_successor(server->id))
        give_up(member, server);
}

void promotion_advance(struct member *member) {
    if (member->failed || member->stepping || !promotion_under_way(member))
        return;
    member->membership.poll_at = member_now(member) + CHANGE_POLL_MS;
    for (size_t i = 0; i < member->committed.count; i++)
        if (member->committed.servers[i].promoting)
            advance_standby(member, &member->committed.servers[i]);
}
