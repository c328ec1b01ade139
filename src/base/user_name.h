/* Names of users and roles. */
#pragma once

#include <string.h>

#include "base/limits.h"

/* The user that raftkvctl init creates. A node without roles trusts a certificate for this user. */
#define ADMINISTRATOR "admin"

#define USER_NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-@+"

static inline bool user_name_valid(const char *name) {
    size_t length = strspn(name, USER_NAME_CHARACTERS);

    return length > 0 && length <= USER_NAME_MAX && !name[length];
}
