/*
 * restrictions: the reasons why a member must not vote or serve because its data directory is, or
 * may be, a copy or out of date (docs/internals/repair.md#restrictions). Each is set and cleared
 * by one module of the node, so the end of one reason never lifts another.
 */
#pragma once

struct member;

enum restriction {
    /* The member is at a new address, and has not probed the old one yet. */
    RESTRICTION_MAY_BE_COPY,
    RESTRICTION_IS_COPY,    /* the member runs, or has run, on another copy of the directory */
    RESTRICTION_MOVED,      /* the member lacks the configuration with its new address */
    RESTRICTION_OUTDATED,   /* the leader has found the directory out of date */
    RESTRICTION_SUPERSEDED, /* another history has a later member list */
    /* This node has created a new cluster, but runs in the place of a member of another cluster. */
    RESTRICTION_SECOND_CLUSTER,
    RESTRICTION_COUNT
};

enum member_right {
    /* Serve as the leader; a sole voter elects itself even without this right. */
    MAY_SERVE = 1 << 0,
    MAY_VOTE = 1 << 1,      /* vote, and run for election */
    MAY_LINK = 1 << 2,      /* open and admit new links */
    MAY_REPLICATE = 1 << 3, /* send entries, and handle any of Raft's messages */
};

/* Sets or clears a restriction. A final restriction lasts until the node is closed, and must not be
 * cleared. */
void member_restrict(struct member *member, enum restriction restriction, bool is_active);
bool member_is_restricted(const struct member *member, enum restriction restriction);
/* Whether the member has this right. It does unless an active restriction removes the right. */
bool member_has_right(const struct member *member, enum member_right right);
