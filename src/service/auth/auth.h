/*
 * service/auth: users, roles and passwords, and the decision who may do what. It never logs or
 * forwards a password. May use the core; other features use rights.h and audit.h.
 */
#pragma once

#include "base/user_name.h"
#include "base/complaints.h"
#include "service/auth/passwords.h"
#include "service/core/feature.h"

extern const struct feature auth_feature;

/* ---- private to this folder ---- */

#define EDIT(name) RAFTKV__V1__ACCESS_EDIT__ACCESS_EDIT_##name

extern const struct request_handler access_handlers[];
extern const struct request_handler renewal_handlers[];

enum { RENEWALS_PER_SECOND = 20 };

/* Who has asked for a renewal in the current second. */
struct renewals {
    uint64_t since; /* host time */
    size_t count;
    uint64_t users[RENEWALS_PER_SECOND]; /* StoredUser.id; 0: none */
};

struct auth {
    struct complaints complaints;
    struct password_queue passwords;
    struct renewals renewals;
    uint64_t ticket_lifetime_ms; /* 0: unlimited */
};
