#include <string.h>

#include "dictionary/dictionary.h"

#define NAMES(...) ((const char *const[]){__VA_ARGS__, NULL})
#define NONE ((const char *const[]){NULL})
#define KV "org.raftkv1.KV"
#define ACCESS "org.raftkv1.Access"

const struct dictionary_method dictionary_methods[] = {
    {KV, "PutWithOptions", NAMES("key", "value"), NAMES("only_if", "previous", "lease"),
     RAFTKV__V1__REQUEST__BODY_PUT, true},
    {KV, "GetWithOptions", NAMES("key"), NAMES("stale", "min_revision"),
     RAFTKV__V1__REQUEST__BODY_GET, false},
    {KV, "DeleteWithOptions", NAMES("key"), NAMES("only_if", "previous"),
     RAFTKV__V1__REQUEST__BODY_DELETE, true},
    {KV, "DeleteRange", NAMES("range"), NAMES("previous"), RAFTKV__V1__REQUEST__BODY_DELETE, true},
    {KV, "ListWithOptions", NONE,
     NAMES("prefix", "from", "to", "reverse", "limit", "max_bytes", "keys_only", "count_only",
           "continuation", "stale", "min_revision"),
     RAFTKV__V1__REQUEST__BODY_LIST, false},
    {KV, "Transact", NAMES("compares", "operations"), NAMES("otherwise"),
     RAFTKV__V1__REQUEST__BODY_TRANSACTION, true},
    {KV, "Watch", NONE,
     NAMES("keys", "ranges", "from_revision", "keys_only", "previous", "without_puts",
           "without_deletes"),
     RAFTKV__V1__REQUEST__BODY_WATCH, false},
    {KV, "GrantLease", NAMES("ttl_ms"), NONE, RAFTKV__V1__REQUEST__BODY_GRANT_LEASE, true},
    {KV, "RenewLeases", NAMES("leases"), NONE, RAFTKV__V1__REQUEST__BODY_RENEW_LEASES, false},
    {KV, "RevokeLease", NAMES("lease"), NONE, RAFTKV__V1__REQUEST__BODY_REVOKE_LEASE, true},
    {KV, "ListLeases", NONE, NAMES("lease", "from", "limit"), RAFTKV__V1__REQUEST__BODY_LEASES,
     false},
    {ACCESS, "SetRole", NAMES("role"), NONE, RAFTKV__V1__REQUEST__BODY_SET_ROLE, false},
    {ACCESS, "RemoveRole", NAMES("name"), NONE, RAFTKV__V1__REQUEST__BODY_REMOVE_ROLE, false},
    {ACCESS, "SetUser", NAMES("user"), NAMES("password", "remove_password", "only_password"),
     RAFTKV__V1__REQUEST__BODY_SET_USER, false},
    {ACCESS, "RemoveUser", NAMES("name"), NONE, RAFTKV__V1__REQUEST__BODY_REMOVE_USER, false},
    {ACCESS, "GetAccess", NONE, NONE, RAFTKV__V1__REQUEST__BODY_ACCESS, false},
    {ACCESS, "WhoAmI", NONE, NONE, RAFTKV__V1__REQUEST__BODY_WHO_AM_I, false},
    {.name = NULL},
};

const struct dictionary_method *dictionary_method_find(const char *name) {
    const struct dictionary_method *method = dictionary_methods;

    while (method->name && strcmp(method->name, name) != 0)
        method++;
    return method->name ? method : NULL;
}
