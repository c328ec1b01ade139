/* Who made a write, for the journal. It is a copy, which can outlast the call. */
#pragma once

#include "service/auth/audit.h"
#include "service/service.h"

/* Fields that do not apply are empty. */
struct write_origin {
    struct audit_name user;                          /* empty if the write is a lease's expiry */
    char address[sizeof((struct asker){0}).address]; /* of a TCP client */
    char account[sizeof "4294967295"];               /* of a D-Bus client */
    char member[MEMBER_NAME_MAX + 1];                /* the member that received the request */
    bool is_anonymous;
};

/* Returns who made the write. `call` is NULL for the expiry of a lease. */
struct write_origin write_origin_of(const struct call *call);
/* Returns a malloc'd text such as "shop from 192.0.2.31". */
char *write_origin_client(const struct write_origin *origin);
/* Returns a malloc'd text such as "by shop from 192.0.2.31 via nodeB". */
char *write_origin_describe(const struct write_origin *origin);
