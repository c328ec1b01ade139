/* survivors: what is left of the cluster of this machine's node. */
#pragma once

#include "client/setup/contact.h"

/* The names are empty if there is no such member. */
struct survivors {
    struct contacts members; /* including this node */
    bool answers[MEMBERS_MAX + 1];
    bool has_majority; /* of several voters */
    bool is_damaged;   /* this node's data is not to be trusted */
    bool is_outsider;  /* this node does not name the members, as after its removal */
    char leader[MEMBER_NAME_MAX + 1];         /* that a voter knows of */
    char newest[MEMBER_NAME_MAX + 1];         /* whose log is newer than this node's */
    char newest_damaged[MEMBER_NAME_MAX + 1]; /* with damaged data, whose log may be newer */
    char in_another[MEMBER_NAME_MAX + 1];     /* that now belongs to another cluster */
};

/*
 * Asks the node for its members, and then each of those. If the node does not answer, it asks the
 * members that are already in the list, and returns false.
 */
bool survivors_find(struct survivors *survivors, const struct new_node *node);
