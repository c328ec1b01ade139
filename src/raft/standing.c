#include "raft/standing.h"

#include <string.h>
#include <sys/param.h>

#include "base/cleanup.h"
#include "base/crc32c.h"
#include "raft/member_internal.h"

/* ---- member lists: a digest has 32 bits for the member, 31 for its address, 1 for its vote ----
 */

enum { VOTES = 1 };

/* Returns the key that identifies a member in a standing. A successor gets the same key as its
 * predecessor, because both have the same name and the same first bits of the id. */
static uint32_t key_of(uint64_t id, const char *name) {
    return crc32c((uint32_t)(id >> 48), name, strlen(name));
}

static uint64_t digest_without_vote(uint64_t id, const char *name, const char *address) {
    return (uint64_t)key_of(id, name) << 32 | (uint32_t)(crc32c(0, address, strlen(address)) << 1);
}

static uint64_t digest_of(const struct server *server) {
    return digest_without_vote(server->id, server->name, server->peer_address) |
           (server_is_to_vote(server) ? VOTES : 0);
}

/* Returns 0 if the member is not listed. */
static uint64_t find_digest(const struct standing *standing, uint64_t key) {
    for (size_t i = 0; i < standing->member_count; i++)
        if (standing->members[i] >> 32 == key)
            return standing->members[i];
    return 0;
}

/* Counts the voters of `a` that `b` also lists: as voters if `with_vote` is set, and as non-voters
 * otherwise. */
static size_t count_voters_in(const struct standing *a, const struct standing *b, bool with_vote) {
    size_t count = 0;

    for (size_t i = 0; i < a->member_count; i++) {
        uint64_t other = find_digest(b, a->members[i] >> 32);

        count += (a->members[i] & VOTES) && other != 0 && (other & VOTES) == with_vote;
    }
    return count;
}

bool standings_have_same_voters(const struct standing *a, const struct standing *b) {
    size_t common = count_voters_in(a, b, true);

    return common == standing_voters(a) && common == standing_voters(b);
}

bool standings_differ_by_demotion(const struct standing *earlier, const struct standing *later) {
    size_t common = count_voters_in(earlier, later, true);

    return common == standing_voters(later) && common + 1 == standing_voters(earlier) &&
           count_voters_in(earlier, later, false) == 1;
}

bool standing_is_of_clone(const struct standing *other, const struct identity *own) {
    uint32_t self = key_of(own->member_id, own->name);
    size_t voters = 0, moved = 0;

    for (size_t i = 0; i < own->standing.member_count; i++) {
        uint64_t here = own->standing.members[i], there = find_digest(other, here >> 32);

        if (!(here & VOTES))
            continue;
        voters++;
        moved += here >> 32 != self && there != 0 && (there | VOTES) != here;
    }
    return moved > voters / 2;
}

bool standing_lists_voter(const struct standing *standing, uint64_t id, const char *name) {
    return find_digest(standing, key_of(id, name)) & VOTES;
}

bool standing_lists_address(const struct standing *standing, const struct identity *node) {
    uint64_t wanted = digest_without_vote(node->member_id, node->name, node->peer_address);

    return (find_digest(standing, wanted >> 32) & ~(uint64_t)VOTES) == wanted;
}

size_t standing_voters(const struct standing *standing) {
    size_t voters = 0;

    for (size_t i = 0; i < standing->member_count; i++)
        voters += standing->members[i] & VOTES;
    return voters;
}

/* ---- the member's own standing ---- */

static void set_lineage(struct standing *standing, const struct lineage *lineage, uint64_t last) {
    const struct lineage_part part = {.last = last, .terms = STANDING_TERMS_MAX};
    _cleanup_(buffer_deinit) struct buffer encoded = BUFFER_NULL;

    lineage_encode(lineage, part, &encoded);
    check(encoded.size <= sizeof standing->lineage);
    memcpy(standing->lineage, encoded.data, encoded.size);
    standing->lineage_size = (uint32_t)encoded.size;
}

void standing_of_lineage(const struct lineage *lineage, struct standing *ret) {
    *ret = (struct standing){.commit_index = lineage->committed};
    if (lineage->count == 0)
        return;
    ret->last_term = lineage->spans[lineage->count - 1].term;
    ret->last_index = lineage->spans[lineage->count - 1].last;
    set_lineage(ret, lineage, ret->last_index);
}

static void update_lists(struct member *member, struct standing *standing) {
    struct configuration peers;

    set_lineage(standing, divergence_own(member), member->entries.last_index);
    member_peers(member, &peers);
    standing->member_count = 0;
    for (size_t i = 0; i < peers.count; i++)
        if (member_newest_server(member, peers.servers[i].id))
            standing->members[standing->member_count++] = digest_of(&peers.servers[i]);
}

/* This runs in each turn of the loop, so the lists are rebuilt only for a new term or
 * configuration. Within a term, only the indexes of the lineage change. */
void member_update_standing(struct member *member, struct standing *standing) {
    uint64_t last_term = member_last_term(member);
    uint64_t configuration_index = member_newest_configuration_index(member);

    if (last_term != standing->last_term || configuration_index != standing->configuration_index)
        update_lists(member, standing);
    standing->last_term = last_term;
    standing->last_index = member->entries.last_index;
    standing->commit_index = divergence_own(member)->committed;
    standing->configuration_index = configuration_index;
    standing->accepted = member_is_accepted(member);
    standing->contradicted = member->divergence.contradicted;
    standing->superseded = member_is_restricted(member, RESTRICTION_SUPERSEDED);
    check(standing->commit_index <= standing->last_index);
    check(!standing->superseded || !standing->accepted);
}

struct log_position member_last_committed(struct member *member) {
    uint64_t known = divergence_own(member)->committed;
    uint64_t index = MIN(known, member->durable_index);

    return (struct log_position){entries_term(&member->entries, index), index};
}

bool member_log_is_before(const struct member *member, struct log_position position) {
    return log_position_is_before(
        (struct log_position){member_last_term(member), member->entries.last_index}, position);
}

bool member_has_writes_from(struct member *member, uint64_t index) {
    const struct lineage *own = divergence_own(member);
    uint64_t barriers = 0;

    for (size_t i = 0; i < own->count; i++)
        barriers += own->spans[i].first >= index && own->spans[i].id > TERM_ID_NONE;
    return index <= member->entries.last_index && index + barriers <= member->entries.last_index;
}

/* ---- comparing logs ---- */

/* An invalid lineage counts as unknown. */
static struct lineage lineage_of(const struct standing *standing) {
    struct lineage lineage = {0};
    struct term_span *last;

    if (lineage_decode((struct bytes){standing->lineage, standing->lineage_size}, &lineage) < 0 ||
        lineage.count == 0)
        return lineage;
    last = &lineage.spans[lineage.count - 1];
    last->last = MAX(last->first, MIN(standing->last_index, CODEC_NUMBER_LIMIT));
    lineage.committed = MIN(standing->commit_index, last->last);
    return lineage;
}

struct log_relation member_compare_log(struct member *member, const struct standing *other) {
    _cleanup_(lineage_deinit) struct lineage lineage = lineage_of(other);
    const struct lineage_fork fork = lineage_compare(divergence_own(member), &lineage);
    struct log_relation relation = {
        .fork = fork.index,
        .contradicts = fork.contradicts,
        .is_far_ahead = lineage.count > 0 && lineage.spans[0].first > member->entries.last_index,
    };

    for (size_t i = 0; i < lineage.count && lineage.spans[i].first <= lineage.committed; i++)
        relation.committed = (struct log_position){lineage.spans[i].term,
                                                   MIN(lineage.spans[i].last, lineage.committed)};
    return relation;
}

bool standings_contradict(const struct standing *a, const struct standing *b) {
    _cleanup_(lineage_deinit) struct lineage first = lineage_of(a);
    _cleanup_(lineage_deinit) struct lineage second = lineage_of(b);

    return lineage_compare(&first, &second).contradicts;
}
