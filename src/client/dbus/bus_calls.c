/* What a Request is as a D-Bus call. */
#include "client/dbus/bus_messages.h"

#include <errno.h>
#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "dbus_mapping/fields.h"
#include "proto/requests.h"

typedef Raftkv__V1__Request Request;

#define BODY(name) RAFTKV__V1__REQUEST__BODY_##name
#define KV "org.raftkv1.KV"
#define NODE "org.raftkv1.Node"
#define CLUSTER "org.raftkv1.Cluster"
#define OPERATION "org.raftkv1.Operation"
#define INDEX "expected_configuration_index"
#define PAGE "prefix", "from", "limit", "max_bytes", "continuation"

/* The methods without options. The first row that matches a request is used. New requests belong in
 * src/dbus_mapping/methods.c instead. */
static const struct plain_method {
    Raftkv__V1__Request__BodyCase body;
    const char *flag; /* a boolean field that must be true, or NULL */
    const char *interface, *name;
    const char *arguments[6]; /* fields; ends with NULL */
} plain_methods[] = {
    {BODY(PUT), NULL, KV, "PutBytes", {"key", "value"}},
    {BODY(GET), "stale", KV, "GetStaleBytes", {"key"}},
    {BODY(GET), NULL, KV, "GetBytes", {"key"}},
    {BODY(DELETE), NULL, KV, "DeleteBytes", {"key"}},
    {BODY(LIST), "stale", KV, "ListStaleBytes", {PAGE}},
    {BODY(LIST), NULL, KV, "ListBytes", {PAGE}},
    {BODY(STATUS), NULL, NODE, "GetStatus", {NULL}},
    {BODY(SNAPSHOT), NULL, NODE, "Snapshot", {NULL}},
    {BODY(BACKUP), "end", NODE, "EndBackup", {"token"}},
    {BODY(BACKUP), NULL, NODE, "ReadBackup", {"token", "sequence"}},
    {BODY(STATS), NULL, NODE, "Stats", {NULL}},
    {BODY(BARRIER), NULL, NODE, "Barrier", {NULL}},
    {BODY(VERIFY_LEADER), NULL, NODE, "VerifyLeader", {NULL}},
    {BODY(MEMBERS), "stale", CLUSTER, "GetConfigurationStale", {NULL}},
    {BODY(MEMBERS), NULL, CLUSTER, "GetConfiguration", {NULL}},
    {BODY(ADD_VOTER), NULL, CLUSTER, "AddVoter", {"name", "peer_address", INDEX}},
    {BODY(ADD_NONVOTER), NULL, CLUSTER, "AddNonvoter", {"name", "peer_address", INDEX}},
    {BODY(PENDING), NULL, CLUSTER, "GetPending", {NULL}},
    {BODY(ACCEPT), "nonvoter", CLUSTER, "AcceptNonvoter", {"name", INDEX}},
    {BODY(ACCEPT), NULL, CLUSTER, "Accept", {"name", INDEX}},
    {BODY(REJECT), NULL, CLUSTER, "Reject", {"name"}},
    {BODY(REMOVE_SERVER), "force", CLUSTER, "ForceRemoveServer", {"name", INDEX}},
    {BODY(REMOVE_SERVER), NULL, CLUSTER, "RemoveServer", {"name", INDEX}},
    {BODY(DEMOTE_VOTER), "force", CLUSTER, "ForceDemoteVoter", {"name", INDEX}},
    {BODY(DEMOTE_VOTER), NULL, CLUSTER, "DemoteVoter", {"name", INDEX}},
    {BODY(TRANSFER_LEADERSHIP), NULL, CLUSTER, "TransferLeadership", {"name"}},
    {BODY(OPERATIONS), NULL, "org.freedesktop.DBus.ObjectManager", "GetManagedObjects", {NULL}},
};

static bool is_true(const ProtobufCMessage *body, const char *flag) {
    return *(protobuf_c_boolean *)field_value(field_find(body->descriptor, flag, NULL), body);
}

static const struct plain_method *plain_method_of(const Request *request) {
    for (size_t i = 0; i < sizeof plain_methods / sizeof plain_methods[0]; i++) {
        const struct plain_method *method = &plain_methods[i];

        if (method->body == request->body_case &&
            (!method->flag || is_true(request_body(request), method->flag)))
            return method;
    }
    check(!"each request of a command has a method");
    return NULL;
}

bool bus_needs_no_options(const Request *request) {
    const Raftkv__V1__ListRequest *list = request->list;

    switch (request->body_case) {
    case RAFTKV__V1__REQUEST__BODY_GET:
        return request->get->min_revision == 0 && request->get->revision == 0;
    case RAFTKV__V1__REQUEST__BODY_LIST:
        return list->to.len == 0 && !list->reverse && !list->count_only &&
               list->min_revision == 0 && list->revision == 0;
    default:
        return false;
    }
}

/* Writes without options take the methods without them, which every node has. */
const struct dictionary_method *bus_dictionary_method_of(const Request *request) {
    const Raftkv__V1__PutRequest *put = request->put;
    const Raftkv__V1__DeleteRequest *delete = request->delete_;

    if (request->body_case == BODY(PUT) && !put->only_if && !put->previous && put->lease == 0)
        return NULL;
    if (request->body_case == BODY(DELETE) && delete->range)
        return dictionary_method_find("DeleteRange");
    if (request->body_case == BODY(DELETE) && !delete->only_if && !delete->previous)
        return NULL;
    return dictionary_method_for(request->body_case);
}

/* The caller of these three frees *m even if they fail. */

static int new_dictionary_call(sd_bus *bus, const char *destination, const Request *request,
                               const struct dictionary_method *method, sd_bus_message **m) {
    int r = sd_bus_message_new_method_call(bus, m, destination, BUS_PATH, method->interface,
                                           method->name);

    return r < 0 ? r : dictionary_append_request(*m, method, request);
}

static int new_plain_call(sd_bus *bus, const char *destination, const Request *request,
                          sd_bus_message **m) {
    const struct plain_method *method = plain_method_of(request);
    int r = sd_bus_message_new_method_call(bus, m, destination, BUS_PATH, method->interface,
                                           method->name);

    for (const char *const *field = method->arguments; r >= 0 && *field; field++)
        r = dictionary_append_argument(*m, request_body(request), *field);
    return r;
}

static int new_operation_call(sd_bus *bus, const char *destination,
                              const Raftkv__V1__OperationRequest *request, sd_bus_message **m) {
    _cleanup_free_ char *path = bus_operation_path(request->token);
    int r;

    if (request->action == RAFTKV__V1__OPERATION_ACTION__OPERATION_ACTION_AWAIT)
        return sd_bus_message_new_method_call(bus, m, destination, path, OPERATION, "Await");
    if (request->action == RAFTKV__V1__OPERATION_ACTION__OPERATION_ACTION_CANCEL)
        return sd_bus_message_new_method_call(bus, m, destination, path, OPERATION, "Cancel");
    r = sd_bus_message_new_method_call(bus, m, destination, path, "org.freedesktop.DBus.Properties",
                                       "GetAll");
    return r < 0 ? r : sd_bus_message_append(*m, "s", OPERATION);
}

int bus_call_new(sd_bus *bus, const char *destination, const Request *request, bool without_options,
                 sd_bus_message **ret, struct failure *failure) {
    const struct dictionary_method *dictionary =
        without_options && bus_needs_no_options(request) ? NULL : bus_dictionary_method_of(request);
    sd_bus_message *m = NULL;
    int r;

    if (dictionary)
        r = new_dictionary_call(bus, destination, request, dictionary, &m);
    else if (request->body_case == BODY(OPERATION))
        r = new_operation_call(bus, destination, request->operation, &m);
    else
        r = new_plain_call(bus, destination, request, &m);
    /* Where polkit decides, a person may be asked to authenticate. */
    if (r >= 0)
        r = sd_bus_message_set_allow_interactive_authorization(m, true);
    if (r < 0) {
        failure_set(failure, ERROR_UNAVAILABLE, "Cannot create the D-Bus call: %s.", strerror(-r));
        sd_bus_message_unref(m);
        return r;
    }
    *ret = m;
    return 0;
}
