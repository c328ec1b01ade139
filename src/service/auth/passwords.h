/*
 * passwords: what is kept of them is scrypt of a salt and the password (RFC 7914), which takes a
 * tenth of a second and 32 MiB on purpose. They are worked out one after the other on a lane of
 * their own, so that who tries many holds up only those who say who they are.
 */
#pragma once

#include <stdbool.h>

#include "base/list.h"
#include "proto/unpack.h"

struct call;
struct job;
struct ticket_secret;

/* Passwords wait here rather than on the lane, so that abandoned ones can be dropped. Tokens skip
 * the queue, and so wait for one password at most. */
struct password_queue {
    struct list waiting;   /* sorted by round */
    uint64_t round;        /* of the last job that was taken from the oldest end */
    struct job *running;   /* on the lane; NULL: none */
    bool took_newest;      /* it came from the newest end of the queue, ... */
    unsigned newest_first; /* ... and this many more will */
};

void password_queue_init(struct password_queue *queue);
/* All calls must have ended. */
void password_queue_deinit(struct password_queue *queue);

/*
 * Both work on the password of a call, and go on with the call after that, unless it has ended by
 * then. When too much waits already the call is answered so.
 */

/* Puts a hash in the place of the password in its set_user, which is wiped: before it is sent to
 * another member. */
void password_hide(struct call *call, void (*next)(struct call *call));

/* `revision`: StoredUser.password_revision of the user whose password it is; 0: it is wrong. */
typedef void (*password_checked)(struct call *call, uint64_t revision,
                                 const struct ticket_secret *secret);
/* NULL: there is no such user, which takes as long. */
void password_check(struct call *call, const char *password, const Raftkv__V1__StoredUser *user,
                    password_checked done);
