/* rotate_members: the members in a rotation of the CA, and the waiting for them and for users. */
#pragma once

#include "client/setup/contact.h"
#include "tls/rotation/stages.h"

#define BY_HAND \
    "Nothing was changed. To replace the CA by hand, see reference/manual-certificates.md."

struct participant {
    struct contact contact;
    Response *answer;       /* the last one; NULL: it has failed */
    struct failure failure; /* of the last request */
    bool is_left_out;
    bool joined_later; /* when the current rotation was already finished on some members */
};

struct rotate {
    struct new_node node;
    const char *own_directory; /* may be NULL */
    struct rotation rotation;  /* the current one */
    struct participant members[MEMBERS_MAX + 1];
    size_t count;
};

void rotate_deinit(struct rotate *rotate);

/* Lists the members with their keys, and checks that they can take part. It sends no secret, and
 * changes nothing. With --force, those that are down are marked as left out. */
int rotate_find_members(struct rotate *rotate);
/* Removes those members from the cluster. */
int rotate_remove_left_out(struct rotate *rotate);
/* Takes all members to a stage. With --force, it removes those that are down. */
int rotate_reach(struct rotate *rotate, Raftkv__V1__RotationStage stage);
/* Waits until these users, separated by ", ", have the new CA. With --force, *ret_missing
 * (malloc'd) lists those that do not. */
int rotate_await_users(struct rotate *rotate, const char *users, char **ret_missing);
/* Fails if the cluster has a member that has not taken part. */
int rotate_check_members(struct rotate *rotate);
