/*
 * standing: the summary of its log and its member list that a member sends in its hello. The
 * functions here build this member's standing, and compare it with those of other members
 * (docs/internals/repair.md#rolled-back-disks).
 */
#pragma once

#include "cluster/log_position.h"
#include "raft/lineage.h"
#include "raft/member.h"

static inline struct log_position standing_last(const struct standing *standing) {
    return (struct log_position){standing->last_term, standing->last_index};
}

/* How another member's log relates to this member's. */
struct log_relation {
    uint64_t fork; /* as in struct lineage_fork */
    bool contradicts;
    bool is_far_ahead; /* all terms in its standing begin after the end of this member's log */
    /* The last entry of the other log that is known to be committed; zeroed if unknown. */
    struct log_position committed;
};

/* Updates all fields of `standing` except `refused`. `standing` must be zeroed, or hold the result
 * of the previous call. */
void member_update_standing(struct member *member, struct standing *standing);
struct log_relation member_compare_log(struct member *member, const struct standing *other);
/* Returns the last entry on the member's disk that is known to be committed. */
struct log_position member_last_committed(struct member *member);
bool member_log_is_before(const struct member *member, struct log_position position);
/* Whether the log has, or had, any entry at or after `index`, other than the barriers that begin a
 * term. */
bool member_has_writes_from(struct member *member, uint64_t index);
/* Keeps the member from helping to elect any member, itself included, whose log ends before this
 * position. */
void member_require_log(struct member *member, struct log_position position);

/* Builds the standing of a closed log from its lineage. The standing lists no members. */
void standing_of_lineage(const struct lineage *lineage, struct standing *ret);
bool standings_contradict(const struct standing *a, const struct standing *b);
/* Whether both standings list the same voters. Repairs, address changes and non-voters make no
 * difference. */
bool standings_have_same_voters(const struct standing *a, const struct standing *b);
/* Whether the only difference between the two lists of voters is that one voter of `earlier` is a
 * non-voter in `later`. */
bool standings_differ_by_demotion(const struct standing *earlier, const struct standing *later);
/* Whether `other` lists a majority of the voters of `own`, but at different addresses than `own`
 * does. The node `own` itself does not count toward that majority. */
bool standing_is_of_clone(const struct standing *other, const struct identity *own);
/* Whether the standing lists this member as a voter. Here and in standing_voters(), a member that
 * is being promoted counts as a voter. */
bool standing_lists_voter(const struct standing *standing, uint64_t id, const char *name);
/* Whether the standing lists the node at the address that the node advertises. */
bool standing_lists_address(const struct standing *standing, const struct identity *node);
size_t standing_voters(const struct standing *standing);
