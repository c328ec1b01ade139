/* Translates etcd's users and roles into commands. etcd does not reveal passwords or their hashes.
 */
#pragma once

#include <json-c/json.h>

#include "client/etcd/remote.h"

/* JSON arrays of strings, which the caller creates. */
struct accounts {
    struct json_object *users, *roles;
    struct json_object *commands; /* lines for bash; a comment for what cannot be created */
};

int accounts_read(struct remote *remote, const struct accounts *accounts);
