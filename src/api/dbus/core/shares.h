/*
 * What the callers take up: of each user and of all. Nobody on the bus can take everything, however
 * many connections he makes: a user has a share of it. Until the bus has told who a connection is,
 * all those that are not known yet have one share together. This part knows amounts only, and
 * neither calls nor connections.
 *
 * The limit on backups is not divided among the users: two may be open at once in total.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/queue.h>

#include "base/error.h"

enum taken {
    TAKEN_CALLS,
    TAKEN_BYTES,      /* of arguments */
    TAKEN_SENDERS,    /* connections that have calls under way */
    TAKEN_OPERATIONS, /* calls that may take long */
    TAKEN_LOOKS,      /* calls that anyone may make and that end soon */
    TAKEN_AWAITS,     /* calls that anyone may make and that may take long */
    TAKEN_WATCHES,
    TAKEN_WATCH_BYTES, /* of the keys and ranges that they watch */
    TAKEN_QUESTIONS,   /* to polkit, which it answers by itself */
    TAKEN_DIALOGS,     /* questions to polkit that a person has to answer */
    TAKEN_HELD,        /* bytes of answers that wait here until the caller has read others */
    TAKEN_UNREAD,      /* bytes of answers on the bus that the caller may not have read */
    TAKEN_COUNT,
};

struct amounts {
    size_t of[TAKEN_COUNT];
};

struct share {
    struct amounts taken;
    uint32_t user;
    size_t holders; /* the share goes with the last */
    LIST_ENTRY(share) entry;
};

/* All zero: nobody takes anything. */
struct shares {
    struct share all, unknown;
    LIST_HEAD(, share) users;
    bool has_room; /* callers have read answers since this was set to false */
};

/* The share of the user, made where there is none yet; share_release() gives it back. */
struct share *share_of_user(struct shares *shares, uint32_t user);
struct share *share_hold(struct share *share);
void share_release(struct shares *shares, struct share *share);

/* Takes all of these amounts, or says of which there is too little left and takes nothing
 * (ERROR_BUSY). A share that has no bytes yet may take any number of them. */
int share_take(struct shares *shares, struct share *share, const struct amounts *amounts,
               struct failure *ret);
void share_give_back(struct shares *shares, struct share *share, const struct amounts *amounts);
/* Changes what is taken of one thing, without a limit. */
void share_change(struct shares *shares, struct share *share, enum taken what, size_t from,
                  size_t to);
