/* Passwords are stored as salted scrypt hashes (RFC 7914), which deliberately take a tenth of a
 * second and 32 MiB. The hashes are computed one at a time on their own lane, so that a flood of
 * attempts delays only other logins. Passwords from a snapshot of etcd keep their bcrypt hashes
 * until they are changed. */
#pragma once

#include "base/list.h"
#include "proto/unpack.h"
#include "service/auth/verified.h"

struct call;
struct job;

/* Passwords wait here rather than on the lane, so that abandoned ones can be dropped. User tokens
 * skip this queue, and so wait for the hash of at most one password. */
struct password_queue {
    struct list waiting;   /* sorted by round */
    uint64_t round;        /* the round of the last job that was taken from the oldest end */
    struct job *running;   /* the job on the lane; NULL if there is none */
    bool took_newest;      /* the running job came from the newest end of the queue */
    unsigned newest_first; /* how many more jobs to take from the newest end */
    struct verified_passwords verified;
};

void password_queue_init(struct password_queue *queue);
/* All calls must have ended. */
void password_queue_deinit(struct password_queue *queue);

/* password_hide() and password_check() hash a call's password and then continue the call, unless it
 * has ended meanwhile. If too many passwords are waiting, a call fails with ERROR_BUSY. */

/* Replaces the password of a set_user request with its hash, and wipes the password, before the
 * request can be forwarded. */
void password_hide(struct call *call, void (*next)(struct call *call));

/* `revision` is the user's StoredUser.password_revision, or 0 if the password is wrong. */
typedef void (*password_checked)(struct call *call, uint64_t revision,
                                 const struct ticket_secret *secret);
/* Checks a password against the user's hash. `user` is NULL if the user does not exist; the check
 * then takes just as long. */
void password_check(struct call *call, const char *password, const Raftkv__V1__StoredUser *user,
                    password_checked done);
