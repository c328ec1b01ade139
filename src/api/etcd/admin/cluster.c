/* The list of members, and leadership. */
#include <stdio.h>

#include "api/etcd/admin/admin.h"
#include "base/without_const.h"
#include "net/connection.h"
#include "proto/copy.h"

struct listed_member {
    Etcd__Member message;
    char *peer_urls[1], *client_urls[1];
    char peer_url[sizeof "https://" + ADDRESS_MAX];
    char client_url[sizeof "https://" + ADDRESS_MAX];
};

const char *etcd_peer_scheme(const struct etcd *etcd) {
    return etcd->peer_tls ? "https://" : "http://";
}

static uint64_t public_id(const Raftkv__V1__Member *member) {
    return member->reservation_id ?: member->id;
}

/* Returns the member's URL for this client, or "". Some clients replace their endpoints with these
 * URLs, so each is of the kind that the client has come through: the proxy, the client port or the
 * etcd port. */
static char *find_client_url(struct etcd_call *call, const Raftkv__V1__Member *member,
                             struct listed_member *listed) {
    struct http_client *client = rpc_http_client(call->rpc);

    if (member->reserved)
        return member->etcd_url;
    if (http_client_proxy_url(client))
        return without_const(http_client_proxy_url(client));
    if (!http_client_is_adopted(client) || !member->client_address[0])
        return member->etcd_url;
    snprintf(listed->client_url, sizeof listed->client_url, "%s://%s",
             connection_is_secure(http_client_connection(client)) ? "https" : "http",
             member->client_address);
    return listed->client_url;
}

/* Converts a member to etcd's message. A member that was added as a voter is never reported as a
 * learner, although it votes only once it has caught up. etcd's clients recognize an unstarted
 * member by its empty name. */
static Etcd__Member *list_member(struct etcd_call *call, Raftkv__V1__Member *member) {
    struct listed_member *listed = etcd_alloc(call, sizeof *listed);

    snprintf(listed->peer_url, sizeof listed->peer_url, "%s%s", etcd_peer_scheme(call->etcd),
             member->next_peer_address[0] ? member->next_peer_address : member->peer_address);
    listed->peer_urls[0] = listed->peer_url;
    etcd__member__init(&listed->message);
    listed->message.id = public_id(member);
    if (!member->reserved)
        listed->message.name = member->etcd_name[0] ? member->etcd_name : member->name;
    listed->message.peerurls = listed->peer_urls;
    listed->message.n_peerurls = 1;
    listed->client_urls[0] = find_client_url(call, member, listed);
    listed->message.clienturls = listed->client_urls;
    listed->message.n_clienturls = listed->client_urls[0][0] ? 1 : 0;
    listed->message.islearner = member->role != RAFTKV__V1__ROLE__ROLE_VOTER && !member->promoting;
    return &listed->message;
}

Etcd__Member **etcd_list_members(struct etcd_call *call,
                                 const Raftkv__V1__MembersResponse *members) {
    Etcd__Member **listed = etcd_pointers(rpc_arena(call->rpc), members->n_members);

    for (size_t i = 0; i < members->n_members; i++)
        listed[i] = list_member(call, members->members[i]);
    return listed;
}

void etcd_reply_members(struct etcd_call *call, const Raftkv__V1__Response *response) {
    Etcd__MemberListResponse reply = ETCD__MEMBER_LIST_RESPONSE__INIT;

    if (response->members->n_members == 0) {
        etcd_fail(call, RPC_UNAVAILABLE, ETCD_NO_CLUSTER);
        return;
    }
    reply.header = etcd_header(call, 0);
    reply.n_members = response->members->n_members;
    reply.members = etcd_list_members(call, response->members);
    etcd_reply(call, &reply.base);
}

static void read_members(struct etcd_call *call, bool stale, etcd_done done) {
    Raftkv__V1__MembersRequest members = RAFTKV__V1__MEMBERS_REQUEST__INIT;

    members.stale = stale;
    etcd_submit(call, REQUEST_OF(MEMBERS, members, &members), done);
}

/* Replies with the local list of members, unless the leader's list is newer. The local one is
 * preferred because the leader may lack this node's URL, for example during an upgrade. */
static void compare_lists(struct etcd_call *call, const Raftkv__V1__Response *response) {
    const Raftkv__V1__Response *leaders = call->data;
    bool is_current =
        response->members->configuration_index >= leaders->members->configuration_index;

    etcd_reply_members(call, is_current ? response : leaders);
}

static void free_list(struct etcd_call *call) {
    protobuf_c_message_free_unpacked(call->data, NULL);
}

static void keep_list(struct etcd_call *call, const Raftkv__V1__Response *response) {
    call->data = message_copy(&response->base);
    call->release = free_list;
    read_members(call, true, compare_lists);
}

/* Answers from this node's own list of members, except in two cases: the request is linearizable,
 * or this node has acknowledged a membership change that it has not applied yet. In etcd, even a
 * local list includes such changes. */
static void list_members(struct etcd_call *call) {
    const Etcd__MemberListRequest *request = call->request;
    struct service_position position = service_position(call->etcd->service);
    bool is_behind = position.applied < call->etcd->configuration_index && position.leader != 0;
    bool stale = !request->linearizable && !is_behind;

    read_members(call, stale, stale ? etcd_reply_members : keep_list);
}

static void handle_member_list(struct etcd_call *call) {
    etcd_authorize_status(call, list_members);
}

static void reply_moved(struct etcd_call *call, const Raftkv__V1__Response *) {
    etcd_reply_header(call, 0);
}

static void move_leader(struct etcd_call *call, const Raftkv__V1__Response *response) {
    Raftkv__V1__TransferLeadershipRequest transfer;
    const Etcd__MoveLeaderRequest *request = call->request;

    raftkv__v1__transfer_leadership_request__init(&transfer);
    for (size_t i = 0; i < response->members->n_members; i++) {
        const Raftkv__V1__Member *member = response->members->members[i];

        if (public_id(member) == request->targetid && member->role == RAFTKV__V1__ROLE__ROLE_VOTER)
            transfer.name = member->name;
    }
    if (transfer.name[0])
        etcd_submit(call, REQUEST_OF(TRANSFER_LEADERSHIP, transfer_leadership, &transfer),
                    reply_moved);
    else
        etcd_fail(call, RPC_FAILED_PRECONDITION, "etcdserver: bad leader transferee");
}

static void handle_move_leader(struct etcd_call *call) {
    struct service *service = call->etcd->service;
    struct service_position position = service_position(service);

    if (call->etcd->settings.access_rules &&
        service_public_id(service, position.leader) != position.member_id)
        etcd_fail(call, RPC_FAILED_PRECONDITION, "etcdserver: not leader");
    else
        read_members(call, false, move_leader);
}

const struct rpc_method etcd_cluster_methods[] = {
    ETCD_UNARY("/etcdserverpb.Cluster/MemberList", member_list_request, handle_member_list,
               "cluster/member/list"),
    ETCD_UNARY("/etcdserverpb.Maintenance/MoveLeader", move_leader_request, handle_move_leader,
               "maintenance/transfer-leadership"),
    {0},
};
