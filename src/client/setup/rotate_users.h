/* rotate_users: which users and machines a rotation of the CA waits for. */
#pragma once

#include "client/setup/rotate_members.h"

struct rotate_users {
    Response *access, *invitations;
    struct renewing_user *list; /* sorted by name */
    size_t count;
    /* Lists with commas; NULL: nobody. */
    char *renewing, *locked_out;
    char *behind;  /* those of the renewing ones with a machine that lacks the new CA */
    char *unknown; /* those of whom no valid certificate is known */
};

void rotate_users_deinit(struct rotate_users *users);

/* Both add what they find to the survey. */
int rotate_find_users(struct rotate *rotate, struct rotate_users *users);
/* Waits until no user is behind, or the time is up. */
void rotate_await_users(struct rotate *rotate, struct rotate_users *users);
