#include <string.h>

#include "base/memory.h"
#include "dbus_mapping/mapping.h"
#include "dbus_mapping/fields.h"

#define NAMES(...) ((const char *const[]){__VA_ARGS__, NULL})
#define NONE ((const char *const[]){NULL})
#define KV "org.raftkv1.KV"
#define ACCESS "org.raftkv1.Access"
#define NODE "org.raftkv1.Node"
#define CLUSTER "org.raftkv1.Cluster"

const struct dictionary_method dictionary_methods[] = {
    {KV, "PutWithOptions", NAMES("key", "value"),
     NAMES("only_if", "previous", "lease", "ignore_value", "ignore_lease"),
     RAFTKV__V1__REQUEST__BODY_PUT, BUS_PERMISSION_WRITE},
    {KV, "GetWithOptions", NAMES("key"),
     NAMES("stale", "min_revision", "revision", "allow_missing"), RAFTKV__V1__REQUEST__BODY_GET,
     BUS_PERMISSION_READ},
    {KV, "DeleteWithOptions", NAMES("key"), NAMES("only_if", "previous"),
     RAFTKV__V1__REQUEST__BODY_DELETE, BUS_PERMISSION_WRITE},
    {KV, "DeleteRange", NAMES("range"), NAMES("previous"), RAFTKV__V1__REQUEST__BODY_DELETE,
     BUS_PERMISSION_WRITE},
    {KV, "ListWithOptions", NONE,
     NAMES("prefix", "from", "to", "reverse", "limit", "max_bytes", "keys_only", "count_only",
           "continuation", "stale", "min_revision", "revision", "sort", "min_create_revision",
           "max_create_revision", "min_modify_revision", "max_modify_revision", "with_total",
           "with_sizes"),
     RAFTKV__V1__REQUEST__BODY_LIST, BUS_PERMISSION_READ},
    {KV, "Transact", NAMES("compares", "operations"), NAMES("otherwise", "always_respond", "stale"),
     RAFTKV__V1__REQUEST__BODY_TRANSACTION, BUS_PERMISSION_WRITE},
    {KV, "Watch", NONE,
     NAMES("keys", "ranges", "from_revision", "keys_only", "previous", "without_puts",
           "without_deletes"),
     RAFTKV__V1__REQUEST__BODY_WATCH, BUS_PERMISSION_READ},
    {KV, "GetHistory", NAMES("key"), NAMES("revision", "limit", "keys_only", "stale"),
     RAFTKV__V1__REQUEST__BODY_HISTORY, BUS_PERMISSION_READ},
    {KV, "Compact", NAMES("revision"), NONE, RAFTKV__V1__REQUEST__BODY_COMPACT,
     BUS_PERMISSION_MANAGE},
    {KV, "GrantLease", NAMES("ttl_ms"), NAMES("lease"), RAFTKV__V1__REQUEST__BODY_GRANT_LEASE,
     BUS_PERMISSION_WRITE},
    {KV, "RenewLeases", NAMES("leases"), NAMES("with_ttl"), RAFTKV__V1__REQUEST__BODY_RENEW_LEASES,
     BUS_PERMISSION_WRITE},
    {KV, "RevokeLease", NAMES("lease"), NONE, RAFTKV__V1__REQUEST__BODY_REVOKE_LEASE,
     BUS_PERMISSION_WRITE},
    {KV, "ListLeases", NONE, NAMES("lease", "from", "limit", "keys_from"),
     RAFTKV__V1__REQUEST__BODY_LEASES, BUS_PERMISSION_READ},
    {CLUSTER, "Verify", NONE, NONE, RAFTKV__V1__REQUEST__BODY_VERIFY, BUS_PERMISSION_MANAGE},
    {KV, "GetUsage", NONE, NAMES("prefix", "depth", "separator", "limit", "stale"),
     RAFTKV__V1__REQUEST__BODY_USAGE, BUS_PERMISSION_READ},
    {ACCESS, "SetRole", NAMES("role"), NONE, RAFTKV__V1__REQUEST__BODY_SET_ROLE,
     BUS_PERMISSION_MANAGE},
    {ACCESS, "RemoveRole", NAMES("name"), NONE, RAFTKV__V1__REQUEST__BODY_REMOVE_ROLE,
     BUS_PERMISSION_MANAGE},
    {ACCESS, "SetUser", NAMES("user"),
     NAMES("password", "remove_password", "only_password", "only_new"),
     RAFTKV__V1__REQUEST__BODY_SET_USER, BUS_PERMISSION_MANAGE},
    {ACCESS, "RemoveUser", NAMES("name"), NONE, RAFTKV__V1__REQUEST__BODY_REMOVE_USER,
     BUS_PERMISSION_MANAGE},
    {ACCESS, "EditAccess", NAMES("edit"), NAMES("user", "role", "permission", "administer"),
     RAFTKV__V1__REQUEST__BODY_EDIT_ACCESS, BUS_PERMISSION_MANAGE},
    {ACCESS, "GetAccess", NONE, NONE, RAFTKV__V1__REQUEST__BODY_ACCESS, BUS_PERMISSION_MANAGE},
    {ACCESS, "WhoAmI", NONE, NONE, RAFTKV__V1__REQUEST__BODY_WHO_AM_I, BUS_PERMISSION_NONE},
    {NODE, "GetMetrics", NONE, NONE, RAFTKV__V1__REQUEST__BODY_METRICS, BUS_PERMISSION_NONE},
    {NODE, "ListClients", NONE, NAMES("limit"), RAFTKV__V1__REQUEST__BODY_CLIENTS,
     BUS_PERMISSION_MANAGE},
    {NODE, "RecordBackup", NAMES("taken", "revision", "size"), NONE,
     RAFTKV__V1__REQUEST__BODY_RECORD_BACKUP, BUS_PERMISSION_READ},
    {.name = NULL},
};

const struct dictionary_method *dictionary_method_find(const char *name) {
    const struct dictionary_method *method = dictionary_methods;

    while (method->name && strcmp(method->name, name) != 0)
        method++;
    return method->name ? method : NULL;
}

const struct dictionary_method *dictionary_method_for(Raftkv__V1__Request__BodyCase body) {
    const struct dictionary_method *method = dictionary_methods;

    while (method->name && method->body != body)
        method++;
    return method->name ? method : NULL;
}

char *dictionary_method_signature(const struct dictionary_method *method) {
    const ProtobufCMessageDescriptor *body =
        protobuf_c_message_descriptor_get_field(&raftkv__v1__request__descriptor, method->body)
            ->descriptor;
    struct buffer signature = BUFFER_NULL;

    for (const char *const *name = method->arguments; *name; name++) {
        const ProtobufCFieldDescriptor *field = field_find(body, *name, NULL);

        if (field->type == PROTOBUF_C_TYPE_BYTES) {
            buffer_append(&signature, "v", 1);
            continue;
        }
        if (field_is_repeated(field))
            buffer_append(&signature, "a", 1);
        buffer_append(&signature, field_type(field), strlen(field_type(field)));
    }
    buffer_append(&signature, "a{sv}", sizeof "a{sv}");
    return (char *)signature.data;
}
