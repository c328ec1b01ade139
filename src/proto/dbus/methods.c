/* The table of methods, and the signatures that follow from it. */
#include <string.h>

#include "base/limits.h"
#include "base/memory.h"
#include "proto/dbus/fields.h"
#include "proto/dbus/irregular.h"
#include "proto/dbus/mapping.h"
#include "proto/requests.h"

#define KV "org.raftkv1.KV"
#define ACCESS "org.raftkv1.Access"
#define NODE "org.raftkv1.Node"
#define CLUSTER "org.raftkv1.Cluster"

#define BODY(name) RAFTKV__V1__REQUEST__BODY_##name
#define MANAGE BUS_PERMISSION_MANAGE
#define WRITE BUS_PERMISSION_WRITE
#define READ BUS_PERMISSION_READ
#define ANYONE BUS_PERMISSION_NONE

#define ARGUMENTS(...) .arguments = NAMES(__VA_ARGS__)
#define OPTIONS(...) .options = NAMES(__VA_ARGS__)
#define EMPTY_OPTIONS OPTIONS(NULL)
#define RESULTS(...) .results = NAMES(__VA_ARGS__)
#define RETURNS(signature, ...) .result_signature = (signature), .result_names = NAMES(__VA_ARGS__)
#define SLOW .timeout_ms = REQUEST_TIMEOUT_MAX_MS

/* What several methods have in common. */
#define PUT_KEY ARGUMENTS("key", "value"), RESULTS("revision", "created")
#define DELETE_KEY ARGUMENTS("key"), RESULTS("revision", "existed")
#define GET_TEXT(revision) \
    ARGUMENTS("key"), RESULTS("item.value", revision), .text = true, .append = append_text_value
#define GET_BYTES                                                                           \
    ARGUMENTS("key"), RESULTS("item.value", "item.create_revision", "item.modify_revision", \
                              "item.version", "revision")
#define LIST_TEXT                                                                                  \
    ARGUMENTS("prefix", "from", "limit"), RETURNS("a(ss)st", "items", "continuation", "revision"), \
        .text = true, .append = append_text_list
#define LIST_BYTES                                                     \
    ARGUMENTS("prefix", "from", "limit", "max_bytes", "continuation"), \
        RESULTS("items", "continuation", "revision"),                  \
        .result_names = NAMES("items", "next_continuation", "revision")
#define WATCH_KEYS                                                                      \
    OPTIONS("keys", "ranges", "from_revision", "keys_only", "previous", "without_puts", \
            "without_deletes"),                                                         \
        RETURNS("o", "watch")
#define ADD_MEMBER                                                     \
    ARGUMENTS("name", "peer_address", "expected_configuration_index"), \
        RESULTS("configuration_index")
#define CHANGE_MEMBER \
    ARGUMENTS("name", "expected_configuration_index"), RESULTS("configuration_index")
#define CONFIGURATION_RESULTS RESULTS("members", "configuration_index", "cluster_id")

/* A new method should have options, so that it can be extended without changing its signature. */
const struct mapped_method mapped_methods[] = {
    {KV, "Put", BODY(PUT), WRITE, PUT_KEY, .text = true},
    {KV, "PutBytes", BODY(PUT), WRITE, PUT_KEY},
    {KV, "Get", BODY(GET), READ, GET_TEXT("revision")},
    {KV, "GetWithRevision", BODY(GET), READ, GET_TEXT("item.modify_revision")},
    {KV, "GetBytes", BODY(GET), READ, GET_BYTES},
    {KV, "GetStale", BODY(GET), READ, GET_TEXT("revision"), .flag = "stale"},
    {KV, "GetStaleBytes", BODY(GET), READ, GET_BYTES, .flag = "stale"},
    {KV, "Delete", BODY(DELETE), WRITE, DELETE_KEY, .text = true},
    {KV, "DeleteBytes", BODY(DELETE), WRITE, DELETE_KEY},
    {KV, "List", BODY(LIST), READ, LIST_TEXT},
    {KV, "ListBytes", BODY(LIST), READ, LIST_BYTES},
    {KV, "ListStale", BODY(LIST), READ, LIST_TEXT, .flag = "stale"},
    {KV, "ListStaleBytes", BODY(LIST), READ, LIST_BYTES, .flag = "stale"},
    {KV, "Watch", BODY(WATCH), READ, WATCH_KEYS},
    {KV, "WatchText", BODY(WATCH), READ, WATCH_KEYS, .text = true},
    {KV, "PutWithOptions", BODY(PUT), WRITE, ARGUMENTS("key", "value"),
     OPTIONS("only_if", "previous", "lease", "ignore_value", "ignore_lease", "ttl_ms")},
    {KV, "GetWithOptions", BODY(GET), READ, ARGUMENTS("key"),
     OPTIONS("stale", "min_revision", "revision", "allow_missing")},
    {KV, "DeleteWithOptions", BODY(DELETE), WRITE, ARGUMENTS("key"),
     OPTIONS("only_if", "previous")},
    {KV, "DeleteRange", BODY(DELETE), WRITE, ARGUMENTS("range"), OPTIONS("previous")},
    {KV, "ListWithOptions", BODY(LIST), READ,
     OPTIONS("prefix", "from", "to", "reverse", "limit", "max_bytes", "keys_only", "count_only",
             "continuation", "stale", "min_revision", "revision", "sort", "min_create_revision",
             "max_create_revision", "min_modify_revision", "max_modify_revision", "with_total",
             "with_sizes")},
    {KV, "Transact", BODY(TRANSACTION), WRITE, ARGUMENTS("compares", "operations"),
     OPTIONS("otherwise", "always_respond", "stale")},
    {KV, "GetHistory", BODY(HISTORY), READ, ARGUMENTS("key"),
     OPTIONS("revision", "limit", "keys_only", "stale")},
    {KV, "GetRevisionTime", BODY(REVISION_TIME), READ, OPTIONS("revision", "time", "stale")},
    {KV, "Compact", BODY(COMPACT), MANAGE, ARGUMENTS("revision"), EMPTY_OPTIONS},
    {KV, "GrantLease", BODY(GRANT_LEASE), WRITE, ARGUMENTS("ttl_ms"), OPTIONS("lease")},
    {KV, "RenewLeases", BODY(RENEW_LEASES), WRITE, ARGUMENTS("leases"), OPTIONS("with_ttl")},
    {KV, "RevokeLease", BODY(REVOKE_LEASE), WRITE, ARGUMENTS("lease"), EMPTY_OPTIONS},
    {KV, "ListLeases", BODY(LEASES), READ, OPTIONS("lease", "from", "limit", "keys_from")},
    {KV, "GetUsage", BODY(USAGE), READ, OPTIONS("prefix", "depth", "separator", "limit", "stale"),
     SLOW},

    {CLUSTER, "CreateCluster", BODY(CREATE_CLUSTER), MANAGE, EMPTY_OPTIONS},
    {CLUSTER, "AddVoter", BODY(ADD_VOTER), MANAGE, ADD_MEMBER, SLOW},
    {CLUSTER, "AddNonvoter", BODY(ADD_NONVOTER), MANAGE, ADD_MEMBER},
    {CLUSTER, "RemoveServer", BODY(REMOVE_SERVER), MANAGE, CHANGE_MEMBER},
    {CLUSTER, "ForceRemoveServer", BODY(REMOVE_SERVER), MANAGE, CHANGE_MEMBER, .flag = "force",
     SLOW},
    {CLUSTER, "DemoteVoter", BODY(DEMOTE_VOTER), MANAGE, CHANGE_MEMBER},
    {CLUSTER, "ForceDemoteVoter", BODY(DEMOTE_VOTER), MANAGE, CHANGE_MEMBER, .flag = "force", SLOW},
    {CLUSTER, "GetPending", BODY(PENDING), ANYONE, RESULTS("nodes")},
    {CLUSTER, "Accept", BODY(ACCEPT), MANAGE, CHANGE_MEMBER, SLOW},
    {CLUSTER, "AcceptNonvoter", BODY(ACCEPT), MANAGE, CHANGE_MEMBER, .flag = "nonvoter"},
    {CLUSTER, "Reject", BODY(REJECT), MANAGE, ARGUMENTS("name")},
    {CLUSTER, "TransferLeadership", BODY(TRANSFER_LEADERSHIP), MANAGE, ARGUMENTS("name"),
     RESULTS("leader")},
    {CLUSTER, "GetConfiguration", BODY(MEMBERS), READ, CONFIGURATION_RESULTS},
    {CLUSTER, "GetConfigurationStale", BODY(MEMBERS), ANYONE, CONFIGURATION_RESULTS,
     .flag = "stale"},
    {CLUSTER, "Verify", BODY(VERIFY), MANAGE, EMPTY_OPTIONS, SLOW},
    {CLUSTER, "CreateInvitation", BODY(CREATE_INVITATION), MANAGE, ARGUMENTS("kind", "name"),
     OPTIONS("roles", "ttl_ms")},
    {CLUSTER, "ListInvitations", BODY(INVITATIONS), MANAGE, OPTIONS("id")},
    {CLUSTER, "RevokeInvitation", BODY(REVOKE_INVITATION), MANAGE, ARGUMENTS("id"), EMPTY_OPTIONS},

    {ACCESS, "SetRole", BODY(SET_ROLE), MANAGE, ARGUMENTS("role"), EMPTY_OPTIONS},
    {ACCESS, "RemoveRole", BODY(REMOVE_ROLE), MANAGE, ARGUMENTS("name"), EMPTY_OPTIONS},
    {ACCESS, "SetUser", BODY(SET_USER), MANAGE, ARGUMENTS("user"),
     OPTIONS("password", "remove_password", "only_password", "only_new")},
    {ACCESS, "RemoveUser", BODY(REMOVE_USER), MANAGE, ARGUMENTS("name"), EMPTY_OPTIONS},
    {ACCESS, "EditAccess", BODY(EDIT_ACCESS), MANAGE, ARGUMENTS("edit"),
     OPTIONS("user", "role", "permission", "administer")},
    {ACCESS, "GetAccess", BODY(ACCESS), MANAGE, OPTIONS("only_named", "user", "role")},
    {ACCESS, "WhoAmI", BODY(WHO_AM_I), ANYONE, EMPTY_OPTIONS},
    {ACCESS, "UpdateCertificates", BODY(UPDATE_CERTIFICATES), MANAGE, ARGUMENTS("user"),
     OPTIONS("certificate", "revoke_until", "revocations", "roles")},
    {ACCESS, "RenewCertificate", BODY(RENEW_CERTIFICATE), MANAGE, ARGUMENTS("certificate"),
     EMPTY_OPTIONS},

    {NODE, "GetMetrics", BODY(METRICS), ANYONE, EMPTY_OPTIONS, SLOW},
    {NODE, "ListClients", BODY(CLIENTS), MANAGE, OPTIONS("limit"), SLOW},
    {NODE, "RecordBackup", BODY(RECORD_BACKUP), READ, ARGUMENTS("taken", "revision", "size"),
     EMPTY_OPTIONS, SLOW},
    {NODE, "GetStatus", BODY(STATUS), ANYONE, RETURNS("a(" MEMBER_STATUS_TYPES ")", "members"),
     .flag = "cluster", .append = append_statuses, .read = read_statuses},
    {NODE, "GetStatusWithOptions", BODY(STATUS), ANYONE, OPTIONS("cluster")},
    {NODE, "GetHealth", BODY(STATUS), ANYONE,
     RESULTS("health.state", "health.tolerated_failures", "health.problems"), .flag = "cluster"},
    {NODE, "Snapshot", BODY(SNAPSHOT), MANAGE, RESULTS("index", "milliseconds"), SLOW},
    {NODE, "ReadBackup", BODY(BACKUP), READ, ARGUMENTS("token", "sequence"),
     RESULTS("token", "header", "chunk", "last")},
    {NODE, "EndBackup", BODY(BACKUP), READ, ARGUMENTS("token"), .flag = "end"},
    {NODE, "ReadChanges", BODY(CHANGES), READ, OPTIONS("after", "archived_time")},
    {NODE, "Stats", BODY(STATS), ANYONE, RETURNS("a{sv}", "statistics"),
     .append = append_statistics, .read = read_statistics},
    {NODE, "Barrier", BODY(BARRIER), MANAGE, RESULTS("index")},
    {NODE, "VerifyLeader", BODY(VERIFY_LEADER), ANYONE, RESULTS("leader", "term")},
    {.name = NULL},
};

const struct mapped_method *mapped_method_find(const char *name) {
    const struct mapped_method *method = mapped_methods;

    while (method->name && strcmp(method->name, name) != 0)
        method++;
    return method->name ? method : NULL;
}

const struct mapped_method *mapped_method_with_options(Raftkv__V1__Request__BodyCase body) {
    const struct mapped_method *method = mapped_methods;

    while (method->name && (method->body != body || !method->options))
        method++;
    return method->name ? method : NULL;
}

static bool has_flag(const ProtobufCMessage *body, const char *flag) {
    return flag &&
           *(protobuf_c_boolean *)field_value(field_find(body->descriptor, flag, NULL), body);
}

/* Among the methods for the request's body, returns the first whose `flag` is set in the request.
 * If no flag is set, returns the first of those methods. */
const struct mapped_method *mapped_method_without_options(const Raftkv__V1__Request *request) {
    const struct mapped_method *first = NULL;

    for (const struct mapped_method *method = mapped_methods; method->name; method++) {
        if (method->body != request->body_case || method->options || method->text)
            continue;
        if (has_flag(request_body(request), method->flag))
            return method;
        if (!first)
            first = method;
    }
    return first;
}

/* ---- signatures ---- */

static char *signature_of(const struct mapped_method *method,
                          const ProtobufCMessageDescriptor *type, unsigned body,
                          const char *const *paths) {
    const ProtobufCFieldDescriptor *parent;
    struct buffer signature = BUFFER_NULL;

    type = protobuf_c_message_descriptor_get_field(type, body)->descriptor;
    FOREACH_NAME (path, paths) {
        const ProtobufCFieldDescriptor *field = field_at_path(type, *path, &parent);
        const char *value = field_type(field);

        if (field->type == PROTOBUF_C_TYPE_BYTES && (method->options || method->text))
            value = method->options ? "v" : "s";
        if (field_is_repeated(field))
            buffer_append(&signature, "a", 1);
        buffer_append(&signature, value, strlen(value));
    }
    if (method->options)
        buffer_append(&signature, "a{sv}", strlen("a{sv}"));
    buffer_append(&signature, "", 1);
    return (char *)signature.data;
}

char *mapping_argument_signature(const struct mapped_method *method) {
    return signature_of(method, &raftkv__v1__request__descriptor, method->body, method->arguments);
}

char *mapping_result_signature(const struct mapped_method *method) {
    if (method->result_signature)
        return xstrdup(method->result_signature);
    return signature_of(method, &raftkv__v1__response__descriptor,
                        request_kind(method->body)->answer, method->results);
}

static void add_names(struct buffer *names, const char *const *paths) {
    FOREACH_NAME (path, paths) {
        const char *dot = strchr(*path, '.'), *name = dot ? dot + 1 : *path;

        buffer_append(names, name, strlen(name) + 1);
    }
}

char *mapping_names(const struct mapped_method *method) {
    struct buffer names = BUFFER_NULL;

    add_names(&names, method->arguments);
    if (method->options)
        add_names(&names, NAMES("options"));
    if (method->result_names)
        add_names(&names, method->result_names);
    else
        add_names(&names, method->options ? NAMES("results") : method->results);
    buffer_append(&names, "", 1);
    return (char *)names.data;
}
