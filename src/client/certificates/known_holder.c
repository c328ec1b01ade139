#include "client/certificates/known_holder.h"

#include <sys/param.h>

#include "client/dbus/bus.h"
#include "config/local_nodes.h"
#include "config/parser.h"
#include "config/setup_options.h"

enum { TIMEOUT_MS = 5000 };

static bool is_named(const struct identity *holder, char *name) {
    return identity_same_name(holder, &(struct identity){holder->kind, .name = name});
}

static Response *call(struct transport *transport, Request *request) {
    Response *response = NULL;
    struct failure ignored;

    transport_call_checked(transport, request, &response, &ignored);
    return response;
}

static struct holder_record read_invitations(struct transport *transport,
                                             const struct identity *holder) {
    Raftkv__V1__InvitationsRequest body = RAFTKV__V1__INVITATIONS_REQUEST__INIT;
    _cleanup_(response_free) Response *response =
        call(transport, REQUEST_OF(INVITATIONS, invitations, &body));
    struct holder_record record = {.state = response ? HOLDER_UNKNOWN : HOLDER_UNCHECKED};

    for (size_t i = 0; response && i < response->invitations->n_invitations; i++) {
        const Raftkv__V1__Invitation *invitation = response->invitations->invitations[i];
        bool is_node = invitation->kind == RAFTKV__V1__INVITATION_KIND__INVITATION_KIND_NODE;

        if (is_node != (holder->kind == CERTIFICATE_NODE) || !is_named(holder, invitation->name))
            continue;
        record.state = HOLDER_KNOWN;
        record.last_issued = MAX(record.last_issued, (int64_t)invitation->used);
    }
    return record;
}

/* Frees the transport. */
static struct holder_record ask(struct transport *transport, const struct identity *holder) {
    Raftkv__V1__MembersRequest members = RAFTKV__V1__MEMBERS_REQUEST__INIT;
    Raftkv__V1__AccessRequest access = RAFTKV__V1__ACCESS_REQUEST__INIT;
    bool is_node = holder->kind == CERTIFICATE_NODE, is_known = false;
    _cleanup_(response_free) Response *response =
        call(transport, is_node ? REQUEST_OF(MEMBERS, members, &members)
                                : REQUEST_OF(ACCESS, access, &access));
    struct holder_record record = {0};

    for (size_t i = 0; response && is_node && i < response->members->n_members; i++)
        is_known |= is_named(holder, response->members->members[i]->name);
    for (size_t i = 0; response && !is_node && i < response->access->n_users; i++)
        is_known |= is_named(holder, response->access->users[i]->name);
    if (response)
        record = read_invitations(transport, holder);
    if (is_known && record.state == HOLDER_UNKNOWN)
        record.state = HOLDER_KNOWN;
    transport_free(transport);
    return record;
}

static struct holder_record ask_node(const char *node, const struct identity *holder,
                                     const char *own_directory) {
    _cleanup_free_ char *file = xasprintf(CONFIG_DIRECTORY "/%s.conf", node);
    uint64_t deadline = transport_now() + TIMEOUT_MS;
    struct holder_record record = ask(transport_bus_new("system", node, deadline), holder);
    const struct tls_choice tls = {.directory = own_directory};
    struct setup_options options;
    struct failure ignored;

    if (record.state != HOLDER_UNCHECKED || !own_directory ||
        setup_options_load(&options, node, file, false, &ignored) != 0)
        return record;
    return ask(transport_tcp_new_local(options.endpoint, tls, deadline), holder);
}

struct holder_record holder_look_up(const struct identity *holder, const char *own_directory) {
    _cleanup_free_ struct local_node *nodes = NULL;
    size_t count = local_nodes_list(&nodes);
    struct holder_record best = {0};

    for (size_t i = 0; i < count; i++) {
        struct holder_record record = ask_node(nodes[i].name, holder, own_directory);

        best.state = MAX(best.state, record.state);
        best.last_issued = MAX(best.last_issued, record.last_issued);
    }
    return best;
}
