/* Read-only queries of a member's state, for the rest of this folder and for the node. */
#include "raft/member_internal.h"

bool member_is_leader(const struct member *member) {
    return member->state == MEMBER_LEADER;
}

void member_event(struct journal_event *event, const struct member *member, const char *about) {
    journal_field(event, "RAFTKV_TERM=%llu", member->raft.current_term);
    if (about)
        journal_field(event, "RAFTKV_MEMBER=%s", about);
}

void member_event_at(struct journal_event *event, const struct member *member, const char *about,
                     const char *peer_address) {
    member_event(event, member, about);
    journal_field(event, "RAFTKV_PEER=%s", peer_address);
}

/* Whether this member has heard from its leader recently. libraft does not track that for a
 * non-voter, which never forgets a silent leader (hazard L22). */
static bool leader_is_recent(const struct member *member) {
    return member->leader_heard > 0 &&
           member_now(member) - member->leader_heard < 2 * member->election_timeout;
}

bool member_leader_is_silent(const struct member *member, uint64_t id) {
    uint64_t heard = id == member->heard_from ? member->leader_heard : member->former_leader_heard;

    return member_now(member) - heard >= member->election_timeout;
}

uint64_t member_newest_configuration_index(const struct member *member) {
    const struct raft *raft = &member->raft;
    uint64_t newest = member->committed.index;

    if (raft->configuration_committed_index > newest)
        newest = raft->configuration_committed_index;
    if (raft->configuration_uncommitted_index > newest)
        newest = raft->configuration_uncommitted_index;
    return newest;
}

/* Uses the newest configuration: an entry that adds the member again may not be applied yet. */
bool member_awaits_adding(const struct member *member) {
    return member->expelled_index > member_newest_configuration_index(member);
}

static uint64_t leader_of(const struct member *member) {
    if (member->state == MEMBER_LEADER)
        return member->id;
    if (member->raft.state == RAFT_FOLLOWER && leader_is_recent(member))
        return libraft_followed_leader(&member->raft);
    return 0;
}

bool member_is_stalled(const struct member *member) {
    const struct member_disk *disk = &member->withdrawal.disk;

    if (!disk->blocks_reads &&
        !(disk->blocks_writes && member->commit_index > member->applied_index))
        return false;
    return libraft_followed_leader(&member->raft) != 0 && leader_is_recent(member);
}

void member_get_view(const struct member *member, struct member_view *ret) {
    const struct server *self = configuration_find(&member->committed, member->id);

    *ret = (struct member_view){
        .id = member->id,
        .state = member->state,
        .role = self && !member->expelled ? self->role : MEMBER_NONE,
        .term = member->raft.current_term,
        .leader = leader_of(member),
        .commit_index = member->commit_index > member->applied_index ? member->commit_index
                                                                     : member->applied_index,
        .applied_index = member->applied_index,
        .first_index = member->entries.first_index,
        .last_index = member->entries.last_index,
        .leader_last_index =
            member->leader_log.term == member->raft.current_term ? member->leader_log.index : 0,
        .serving = member->serving && member_has_right(member, MAY_SERVE),
        .growth_refused = member->state == MEMBER_LEADER && member->space.growth_refused,
        /* A successor is readable only once it has applied the entry that names it, which follows
         * every write that its predecessor has shown to clients. */
        .readable =
            member->readable && member->applied_index > 0 && (self || !is_successor(member->id)),
        .installing = member->snapshot.installing,
        .impairments = member->withdrawal.own.impairments,
        .withdrawing = member_is_leader(member) && member->change == &member->withdrawal.transfer &&
                       member->withdrawal.own.impairments != 0,
        .stalled = member_is_stalled(member),
        .lagging =
            member->lag.lagging && member->raft.state == RAFT_FOLLOWER && leader_is_recent(member),
        .access_revision = member->access_revision,
        .removed = member->expelled,
        .awaits_adding = member_awaits_adding(member),
        .removed_index = member->expelled_index,
    };
}

bool member_is_accepted(const struct member *member) {
    return leader_of(member) != 0 && member_has_right(member, MAY_REPLICATE) &&
           entries_term(&member->entries, member->applied_index) == member->raft.current_term;
}

uint64_t member_public_id(const struct member *member) {
    return member->reservation_id ?: member->id;
}

bool member_is_removed(const struct member *member) {
    return member->expelled;
}

void member_get_statistics(const struct member *member, struct member_statistics *ret) {
    *ret = member->statistics;
    ret->leader_heard = member->leader_heard;
    ret->log_reported = member->leader_log.reported_at;
}

const struct raft_server *member_newest_server(const struct member *member, uint64_t id) {
    return libraft_find_server(&member->raft, id);
}

const struct configuration *member_configuration(const struct member *member) {
    return &member->committed;
}

static void add_peer(struct configuration *peers, const struct server *server) {
    if (peers->count < MEMBERS_MAX && !configuration_find(peers, server->id))
        peers->servers[peers->count++] = *server;
}

void member_peers(const struct member *member, struct configuration *ret) {
    const struct raft_configuration *newest = &member->raft.configuration;

    *ret = (struct configuration){.count = 0};
    check(newest->n <= MEMBERS_MAX);
    for (unsigned i = 0; i < newest->n; i++) {
        struct server *server = &ret->servers[ret->count++];

        check(server_parse(newest->servers[i].address, server) == 0);
        server->id = newest->servers[i].id;
        server->role = newest->servers[i].role == RAFT_VOTER ? MEMBER_VOTER : MEMBER_STANDBY;
    }
    for (size_t i = 0; i < member->committed.count; i++)
        add_peer(ret, &member->committed.servers[i]);
    if (member->removing.server.id != 0)
        add_peer(ret, &member->removing.server);
}

bool member_is_peer(const struct member *member, uint64_t id) {
    return member_newest_server(member, id) || configuration_find(&member->committed, id) ||
           (id != 0 && id == member->removing.server.id);
}

uint64_t member_peers_version(const struct member *member) {
    const struct raft *raft = &member->raft;
    uint64_t version = 1;

    version = version * 1000003 + raft->configuration_uncommitted_index;
    version = version * 1000003 + raft->configuration_committed_index;
    version = version * 1000003 + member->committed.index;
    version = version * 1000003 + raft->configuration.n;
    version = version * 1000003 + member->removing.server.id;
    return version ? version : 1;
}

bool member_busy(const struct member *member) {
    if (member->write.in_flight || member->apply.in_flight || member->apply.loading ||
        member->snapshot.installing)
        return true;
    for (size_t i = 0; i < member->send.sender_count; i++)
        if (member->send.senders[i].pipeline.loading)
            return true;
    return false;
}

uint64_t member_last_term(const struct member *member) {
    return entries_term(&member->entries, member->entries.last_index);
}
