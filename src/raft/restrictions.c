#include "raft/restrictions.h"

#include <stdcountof.h>

#include "raft/member_internal.h"

static const struct {
    unsigned forbids; /* enum member_right */
    bool is_final;
} rules[] = {
    [RESTRICTION_MAY_BE_COPY] = {MAY_SERVE | MAY_VOTE | MAY_LINK, false},
    [RESTRICTION_IS_COPY] = {MAY_SERVE | MAY_VOTE | MAY_LINK, true},
    [RESTRICTION_MOVED] = {MAY_VOTE, false},
    [RESTRICTION_OUTDATED] = {MAY_SERVE | MAY_VOTE, true},
    [RESTRICTION_SUPERSEDED] = {MAY_SERVE | MAY_VOTE | MAY_REPLICATE, true},
    [RESTRICTION_SECOND_CLUSTER] = {MAY_SERVE, true},
};

_Static_assert(countof(rules) == RESTRICTION_COUNT, "each restriction has a rule");

bool member_is_restricted(const struct member *member, enum restriction restriction) {
    return member->restrictions & 1u << restriction;
}

bool member_has_right(const struct member *member, enum member_right right) {
    return !(member->forbidden & right);
}

void member_restrict(struct member *member, enum restriction restriction, bool is_active) {
    check(restriction < RESTRICTION_COUNT && rules[restriction].forbids != 0);
    check(is_active || !rules[restriction].is_final);
    if (is_active == member_is_restricted(member, restriction))
        return;
    member->restrictions ^= 1u << restriction;
    member->forbidden = 0;
    for (enum restriction each = 0; each < RESTRICTION_COUNT; each++)
        if (member_is_restricted(member, each))
            member->forbidden |= rules[each].forbids;
    if (!member_has_right(member, MAY_REPLICATE) && libraft_followed_leader(&member->raft) != 0)
        libraft_forget_leader(&member->raft);
    member_changed(member);
}
