/* before_login: the requests that libraftkv may send on a connection before it has logged in. */
#pragma once

#include <stdcountof.h>

#include "proto/unpack.h"

/* None of these requests changes anything. */
static const Raftkv__V1__Request__BodyCase requests_before_login[] = {
    RAFTKV__V1__REQUEST__BODY_MEMBERS,
    RAFTKV__V1__REQUEST__BODY_VERIFY_LEADER,
    RAFTKV__V1__REQUEST__BODY_AUTHENTICATE,
};

enum { REQUESTS_BEFORE_LOGIN = countof(requests_before_login) };

static inline bool precedes_login(Raftkv__V1__Request__BodyCase body) {
    for (size_t i = 0; i < REQUESTS_BEFORE_LOGIN; i++)
        if (requests_before_login[i] == body)
            return true;
    return false;
}
