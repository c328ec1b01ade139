/* Who made a write, for the journal. It is a copy, which can outlast the call. */
#pragma once

#include "service/auth/audit.h"
#include "service/service.h"

/* A text that does not apply is empty. */
struct write_origin {
    struct audit_name user;                          /* empty: a lease has expired */
    char address[sizeof((struct asker){0}).address]; /* of a TCP client */
    char account[sizeof "4294967295"];               /* of a D-Bus client */
    char member[MEMBER_NAME_MAX + 1];                /* that received the request */
    bool is_anonymous;
};

/* `call` is NULL for the expiry of a lease. */
struct write_origin write_origin_of(const struct call *call);
/* Such as "shop from 192.0.2.31". Returns a malloc'd string. */
char *write_origin_client(const struct write_origin *origin);
/* Such as "by shop from 192.0.2.31 via nodeB". Returns a malloc'd string. */
char *write_origin_describe(const struct write_origin *origin);
