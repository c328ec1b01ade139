/*
 * restrictions: the reasons why a member must not vote or serve because its data directory is, or
 * may be, a copy or out of date (docs/internals/rollbacks.md#restrictions). Each is set and cleared
 * by one module of the node, so the end of one reason never lifts another.
 */
#pragma once

#include <stdbool.h>

struct member;

enum restriction {
    RESTRICTION_MAY_BE_COPY,    /* it is at a new address, and has not probed the old one yet */
    RESTRICTION_IS_COPY,        /* the member runs, or has run, on another copy of the directory */
    RESTRICTION_MOVED,          /* it lacks the configuration with its new address */
    RESTRICTION_OUTDATED,       /* the leader has found the directory out of date */
    RESTRICTION_SUPERSEDED,     /* another history has a later member list */
    RESTRICTION_SECOND_CLUSTER, /* it has created a cluster in the place of a member of another */
    RESTRICTION_COUNT
};

enum member_right {
    MAY_SERVE = 1 << 0,     /* serve as the leader; a sole voter elects itself in any case */
    MAY_VOTE = 1 << 1,      /* vote, and run for election */
    MAY_LINK = 1 << 2,      /* open and admit new links */
    MAY_REPLICATE = 1 << 3, /* send entries, and handle any of Raft's messages */
};

/* Sets or clears a restriction. A final restriction lasts until the node is closed, and must not be
 * cleared. */
void member_restrict(struct member *member, enum restriction restriction, bool is_active);
bool member_is_restricted(const struct member *member, enum restriction restriction);
/* Whether no active restriction takes this right away. */
bool member_has_right(const struct member *member, enum member_right right);
