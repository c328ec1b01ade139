/* Who raftkvctl is for the nodes that it reaches over TCP; over D-Bus they know the account. */
#pragma once

#include <stdio.h>

#include "base/error.h"
#include "library/raftkv.h"

struct login {
    const char *user; /* NULL: nobody */
    char *password;   /* malloc'd */
};

/* Makes a client that logs in as this user, who may be NULL. Returns 0, or a negative errno with
 * the failure. */
int login_new_client(const struct login *login, const char *endpoints, struct raftkv_client **ret,
                     struct failure *failure);

/*
 * The first line of the file ("-": of standard input); or, without a path, what the person at the
 * terminal types behind the prompt, which is not shown. malloc'd; NULL after saying on `errors`
 * what is wrong. Arguments hold no password, as everyone can see them.
 */
char *password_read(const char *path, const char *prompt, FILE *errors);
/* Wipes it as well. Takes NULL; returns NULL. */
char *password_free(char *password);
