/* Asks for users and roles, and searches the response. A node of an earlier release lists all. */
#pragma once

#include "proto/unpack.h"

Raftkv__V1__AccessRequest access_request_for_all(void);
/* Asks only for this user with its roles, and for this role. Each may be "". */
Raftkv__V1__AccessRequest access_request_for(const char *user, const char *role);

/* These return NULL if the list has no such name. */
const Raftkv__V1__User *user_find(const Raftkv__V1__AccessResponse *access, const char *name);
const Raftkv__V1__AccessRole *role_find(const Raftkv__V1__AccessResponse *access, const char *name);
bool roles_are_enforced(const Raftkv__V1__AccessResponse *access);
