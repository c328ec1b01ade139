#include "proto/access_list.h"

#include <string.h>

#include "base/without_const.h"

Raftkv__V1__AccessRequest access_request_for_all(void) {
    Raftkv__V1__AccessRequest request;

    raftkv__v1__access_request__init(&request);
    return request;
}

Raftkv__V1__AccessRequest access_request_for(const char *user, const char *role) {
    Raftkv__V1__AccessRequest request = access_request_for_all();

    request.only_named = true;
    request.user = without_const(user);
    request.role = without_const(role);
    return request;
}

const Raftkv__V1__User *user_find(const Raftkv__V1__AccessResponse *access, const char *name) {
    for (size_t i = 0; i < access->n_users; i++)
        if (strcmp(access->users[i]->name, name) == 0)
            return access->users[i];
    return NULL;
}

const Raftkv__V1__AccessRole *role_find(const Raftkv__V1__AccessResponse *access,
                                        const char *name) {
    for (size_t i = 0; i < access->n_roles; i++)
        if (strcmp(access->roles[i]->name, name) == 0)
            return access->roles[i];
    return NULL;
}

bool roles_are_enforced(const Raftkv__V1__AccessResponse *access) {
    return access->enforced || (access->n_roles > 0 && !access->disabled);
}
