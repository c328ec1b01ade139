#include "raftkvctl/certificates/local_cluster.h"

#include <inttypes.h>
#include <sys/param.h>

#include "base/text_join.h"
#include "base/user_name.h"
#include "config/parser.h"
#include "proto/access_list.h"
#include "proto/user_certificates.h"
#include "raftkvctl/core/invocation.h"
#include "raftkvctl/dbus/bus.h"
#include "raftkvctl/routing/local_admin.h"
#include "raftkvctl/routing/local_route.h"
#include "tls/certificates/files.h"
#include "tls/certificates/serial.h"
#include "tls/certificates/signer.h"

enum { TIMEOUT_MS = 5000, BUS_PATIENCE_MS = 1000 };

/* Sends a request. On success, frees *response and replaces it with the new response. */
static int call(struct local_cluster *cluster, Request *request, Response **response) {
    Response *received = NULL;
    int r;

    if (!cluster->transport)
        return ERROR_UNAVAILABLE;
    transport_set_deadline(cluster->transport, transport_now() + TIMEOUT_MS);
    r = transport_call_checked(cluster->transport, request, &received, &cluster->failure);
    if (r != 0)
        return r;
    response_free(response);
    *response = received;
    return 0;
}

static int read_access(struct local_cluster *cluster) {
    Raftkv__V1__AccessRequest body = access_request_for_all();

    return call(cluster, REQUEST_OF(ACCESS, access, &body), &cluster->access);
}

/* ---- connecting ---- */

static bool uses_authority(const struct local_node *node, const char *directory, bool or_private) {
    _cleanup_free_ char *of_node = xasprintf(CONFIG_DIRECTORY "/%s", node->name);
    _cleanup_free_ char *path = certificate_path(of_node, FILE_AUTHORITIES);
    _cleanup_(certificates_free) STACK_OF(X509) *trusted = NULL;
    _cleanup_(authority_deinit) struct authority authority = {0};
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    _cleanup_(certificate_free) X509 *own = NULL;
    struct failure ignored;
    bool is_set_up =
        certificate_load(of_node, &own, &ignored) == 0 && certificate_terms(own, 0).renewable;

    if (signer_key_is_missing(directory))
        return strcmp(directory, CONFIG_AUTHORITY_DIRECTORY) == 0 && is_set_up;
    return (authority_is_shared(directory) ||
            (or_private && (is_set_up || authority_is_shared(CONFIG_AUTHORITY_DIRECTORY)))) &&
           authority_load(directory, &authority, &ignored) == 0 &&
           certificates_load(path, &trusted, &text, &ignored) == 0 &&
           certificates_contain(trusted, authority.certificate);
}

static void disconnect(struct local_cluster *cluster) {
    transport_free(TAKE(cluster->transport));
    route_deinit(&cluster->route);
    cluster->route = (struct route){0};
}

/* Connects over D-Bus if the local node is ready, and otherwise over TCP. Root's own certificate is
 * not used, because it may be the one to revoke. */
static void connect_through(struct local_cluster *cluster, const struct local_node *node) {
    struct route *route = &cluster->route;

    disconnect(cluster);
    if (bus_probe("system", node->name, BUS_PATIENCE_MS) == BUS_READY) {
        route->bus = "system";
        route->node = xstrdup(node->name);
    } else {
        route->endpoints = local_node_addresses(node, true);
        local_admin_enable(&route->login, node->name);
    }
    cluster->transport = route_connect(route, TIMEOUT_MS);
}

/* Connects through this machine's nodes that use the CA, and fails if they are in different
 * clusters. That can happen because a restored cluster has the same CA as the original. */
static bool connect_to_only_cluster(struct local_cluster *cluster, const char *authority,
                                    bool or_private) {
    _cleanup_free_ struct local_node *nodes = NULL;
    size_t count = local_nodes_list(&nodes);
    uint64_t id = 0;

    for (size_t i = 0; i < count; i++) {
        _cleanup_(response_free) Response *status = NULL;

        if (nodes[i].is_rehearsal || local_node_is_removed(&nodes[i]) ||
            !uses_authority(&nodes[i], authority, or_private))
            continue;
        cluster->exists = true;
        connect_through(cluster, &nodes[i]);
        if (transport_get_status(cluster->transport, false, &status, &cluster->failure) != 0 ||
            !status->status->self)
            return false;
        if (id != 0 && id != status->status->self->cluster_id) {
            failure_set(
                &cluster->failure, ERROR_INVALID_ARGUMENT,
                "This machine has nodes of several clusters with this CA. Use another member.");
            return false;
        }
        id = status->status->self->cluster_id;
    }
    return cluster->exists;
}

static void open_cluster(struct local_cluster *cluster, const char *authority, bool or_private) {
    Raftkv__V1__InvitationsRequest body = RAFTKV__V1__INVITATIONS_REQUEST__INIT;

    *cluster = (struct local_cluster){0};
    failure_set(&cluster->failure, ERROR_UNAVAILABLE,
                "Run this command as root on a member that was set up with \"raftkvctl init\" or "
                "\"raftkvctl join\".");
    if (!connect_to_only_cluster(cluster, authority, or_private) || read_access(cluster) != 0 ||
        call(cluster, REQUEST_OF(INVITATIONS, invitations, &body), &cluster->invitations) != 0)
        disconnect(cluster);
}

void local_cluster_open(struct local_cluster *cluster, const char *authority) {
    open_cluster(cluster, authority, false);
}

void local_cluster_open_to_sign(struct local_cluster *cluster, const char *authority) {
    open_cluster(cluster, authority, true);
}

void local_cluster_close(struct local_cluster *cluster) {
    disconnect(cluster);
    response_free(&cluster->access);
    response_free(&cluster->invitations);
    response_free(&cluster->status);
}

/* ---- requests ---- */

static bool is_named(const struct subject *holder, char *name) {
    return subject_same_name(holder, &(struct subject){holder->kind, .name = name});
}

static enum holder_state find_member(struct local_cluster *cluster, const struct subject *holder) {
    Raftkv__V1__MembersRequest body = RAFTKV__V1__MEMBERS_REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;

    if (call(cluster, REQUEST_OF(MEMBERS, members, &body), &response) != 0)
        return HOLDER_UNCHECKED;
    for (size_t i = 0; i < response->members->n_members; i++)
        if (is_named(holder, response->members->members[i]->name))
            return HOLDER_KNOWN;
    return HOLDER_UNKNOWN;
}

static int64_t listed_date(const Raftkv__V1__AccessResponse *access, const struct subject *holder) {
    _cleanup_(buffer_deinit) struct buffer set = BUFFER_NULL;
    uint8_t serial[CERTIFICATE_SERIAL_SIZE];

    certificates_collect_revoked(access->revocations, access->n_revocations, &set);
    revoked_set_sort(&set);
    serial_bytes_of_name(holder, serial);
    return (int64_t)revoked_set_date(&set, serial);
}

static bool is_for(const Raftkv__V1__Invitation *invitation, const struct subject *holder) {
    bool for_node = invitation->kind == RAFTKV__V1__INVITATION_KIND__INVITATION_KIND_NODE;

    return for_node == (holder->kind == CERTIFICATE_NODE) && is_named(holder, invitation->name);
}

struct holder_record local_cluster_look_up(struct local_cluster *cluster,
                                           const struct subject *holder) {
    bool is_node = holder->kind == CERTIFICATE_NODE;
    struct holder_record record = {0};
    const Raftkv__V1__User *user;

    if (!cluster->transport)
        return record;
    user = is_node ? NULL : user_find(cluster->access->access, holder->name);
    if (user)
        record =
            (struct holder_record){HOLDER_KNOWN, .revoked_until = (int64_t)user->revoked_until};
    else
        record.state = is_node ? find_member(cluster, holder) : HOLDER_UNKNOWN;
    record.revoked_until = MAX(record.revoked_until, listed_date(cluster->access->access, holder));
    if (record.revoked_until > 0)
        record.state = HOLDER_KNOWN;
    for (size_t i = 0; i < cluster->invitations->invitations->n_invitations; i++) {
        const Raftkv__V1__Invitation *invitation =
            cluster->invitations->invitations->invitations[i];
        bool for_node = invitation->kind == RAFTKV__V1__INVITATION_KIND__INVITATION_KIND_NODE;
        bool is_own = is_for(invitation, holder);

        if (is_own)
            record.state = HOLDER_KNOWN;
        /* In a join with 0.11.0, root may get a certificate with the node's time of issue. */
        if (is_own || (for_node && !is_node && strcmp(holder->name, ADMINISTRATOR) == 0))
            record.last_issued = MAX(record.last_issued, (int64_t)invitation->used);
    }
    return record;
}

int local_cluster_update(struct local_cluster *cluster,
                         Raftkv__V1__UpdateCertificatesRequest *body) {
    _cleanup_(response_free) Response *response = NULL;
    int r = call(cluster, REQUEST_OF(UPDATE_CERTIFICATES, update_certificates, body), &response);

    return r != 0 ? r : read_access(cluster);
}

int local_cluster_end_invitations(struct local_cluster *cluster, const struct subject *holder) {
    const Raftkv__V1__InvitationsResponse *list = cluster->invitations->invitations;
    int r = 0;

    for (size_t i = 0; r == 0 && i < list->n_invitations; i++) {
        Raftkv__V1__RevokeInvitationRequest body = RAFTKV__V1__REVOKE_INVITATION_REQUEST__INIT;
        _cleanup_(response_free) Response *response = NULL;

        if (list->invitations[i]->state != RAFTKV__V1__INVITATION_STATE__INVITATION_STATE_OPEN ||
            !is_for(list->invitations[i], holder))
            continue;
        body.id = list->invitations[i]->id;
        r = call(cluster, REQUEST_OF(REVOKE_INVITATION, revoke_invitation, &body), &response);
        if (r == 0)
            notice("Revoked the open invitation %" PRIu64 ".", body.id);
    }
    return r;
}

int local_cluster_read_status(struct local_cluster *cluster) {
    Raftkv__V1__StatusRequest body = RAFTKV__V1__STATUS_REQUEST__INIT;

    body.cluster = true;
    return call(cluster, REQUEST_OF(STATUS, status, &body), &cluster->status);
}
