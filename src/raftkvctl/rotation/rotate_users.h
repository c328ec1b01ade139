/* rotate_users: when the CA is replaced, finds the users whose machines need a certificate from the
 * new CA, and waits until they have one. */
#pragma once

#include "raftkvctl/rotation/rotate_members.h"

struct rotate_users {
    Response *access, *invitations;
    struct renewing_user *list; /* sorted by name */
    size_t count;
    /* Lists of user names, separated by commas, or NULL if empty. The `renewing` users may renew
     * their certificates with the new CA. The `locked_out` users may not: they are the
     * administrators, or all users with --stolen. */
    char *renewing, *locked_out;
    /* The users that the rotation is still waiting for. Each of them may renew, but has at least
     * one machine that does not use a certificate from the new CA yet. */
    char *behind;
    char *unknown; /* users without a known valid certificate */
};

void rotate_users_deinit(struct rotate_users *users);

/* Reads the cluster's users, and decides who may renew their certificate with the new CA
 * (users->renewing) and who may not (users->locked_out). Records in rotate->node.survey whether any
 * user is locked out. */
[[nodiscard]] int rotate_find_users(struct rotate *rotate, struct rotate_users *users);
/* Waits until the users in users->renewing have certificates from the new CA, or until the timeout.
 * Records in rotate->node.survey whether any user still lacks one. */
void rotate_await_users(struct rotate *rotate, struct rotate_users *users);
