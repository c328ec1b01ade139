/*
 * Asking polkit whether a caller may do something.
 *
 * The bus lets a connection wait for 128 answers. A question that a person has to answer can stay
 * open for minutes, so users have shares of both kinds of questions (shares.h), and a question that
 * nobody wants answered any more keeps its place until polkit has let go of it.
 */
#pragma once

#include <stdbool.h>
#include <sys/queue.h>
#include <systemd/sd-bus.h>

#include "api/dbus/core/shares.h"

enum polkit_answer {
    POLKIT_YES,
    POLKIT_NO,
    POLKIT_CHALLENGE, /* only after an authentication, which was not asked for or not passed */
    POLKIT_ABSENT,    /* there is no polkit, or it failed */
};
typedef void (*polkit_answered)(void *data, enum polkit_answer answer);

struct polkit_question;

struct polkit {
    sd_bus *connection;
    char *owner; /* polkit's unique name; NULL or empty while it does not run */
    struct shares *shares;
    LIST_HEAD(, polkit_question) questions;
    uint64_t dialogs; /* ever */
    bool has_room;    /* a question has ended since this was set to false */
};

/*
 * Asks whether the connection `subject`, which is of the user of this share, may carry out the
 * action (dbus/org.raftkv1.policy), and with `dialog` lets polkit ask a person to authenticate,
 * for at most two minutes. Returns at once. ERROR_BUSY: there is no place for it now; try again
 * when `has_room`. Negative errno.
 */
int polkit_ask(struct polkit *polkit, struct share *share, const char *subject, const char *action,
               bool dialog, polkit_answered answered, void *data, struct polkit_question **ret);
/* The answer is not wanted any more. Takes NULL. */
void polkit_cancel(struct polkit_question *question);
/* Must be called before the first question: only replies from the owner of polkit's name count.
 * Returns a negative errno on failure. */
int polkit_track_owner(struct polkit *polkit);
/* Forgets all questions. */
void polkit_deinit(struct polkit *polkit);
