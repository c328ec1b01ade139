/*
 * service/auth: users, roles and passwords, and authorization. It never logs or forwards a
 * password. May use the core; other features use rights.h, audit.h and user_record.h.
 */
#pragma once

#include "base/user_name.h"
#include "base/complaints.h"
#include "service/auth/passwords.h"
#include "service/auth/revocations.h"
#include "service/core/feature.h"

extern const struct feature auth_feature;

/* ---- private to this folder ---- */

#define EDIT(name) RAFTKV__V1__ACCESS_EDIT__ACCESS_EDIT_##name

extern const struct request_handler access_handlers[];
extern const struct request_handler access_listing_handlers[];
extern const struct request_handler certificate_handlers[];
extern const struct request_handler renewal_handlers[];

/* execute_access.c */
/* Validates the name of a user or role. `what` is "user" or "role", for the message. */
[[nodiscard]] int validate_access_name(const char *what, const char *name, struct failure *failure);

/* without_roles.c */
/* Whether the node refuses to treat this caller as an administrator even though the node has no
 * roles. */
bool without_roles_distrusts(const struct service *service, const struct asker *asker);
/* Returns ERROR_PERMISSION_DENIED if the request is protected on a node without roles, and
 * without_roles_distrusts() its caller. Otherwise returns 0. */
[[nodiscard]] int without_roles_check(const struct call *call, struct failure *failure);

enum { RENEWALS_PER_SECOND = 20 };

/* The users that have requested a certificate renewal in the current second. */
struct renewals {
    uint64_t since; /* host time */
    size_t count;
    uint64_t users[RENEWALS_PER_SECOND]; /* StoredUser.id; 0: none */
};

/* The size of the table of ticket uses, which is divided into sets. With 50,000 tickets in use, it
 * is still unlikely that any set overflows. */
enum { TICKET_USE_SETS = 4096, TICKET_USES_IN_SET = 32 };

/* When a valid ticket was last presented to this node. */
struct ticket_use {
    uint64_t ticket; /* the first 8 bytes of the ticket's proof */
    uint64_t time;   /* on the wall clock; 0: the slot is free */
};

struct auth {
    struct complaints complaints;
    /* Refusals that name a key have their own limit, so that they cannot hide failed logins. */
    struct complaints denials;
    struct password_queue passwords;
    struct renewals renewals;
    struct revocations revocations;
    uint64_t ticket_lifetime_ms; /* 0: unlimited */
    bool renews_tickets;
    struct ticket_use (*ticket_uses)[TICKET_USES_IN_SET]; /* the sets; NULL until the first use */
};
