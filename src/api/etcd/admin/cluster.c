/* Members and leadership. */
#include <stdio.h>

#include "api/etcd/admin/admin.h"
#include "proto/copy.h"

struct listed_member {
    Etcd__Member message;
    char *peer_urls[1];
    char peer_url[sizeof "raftkv://" + ADDRESS_MAX];
};

static Etcd__Member *list_member(struct etcd_call *call, Raftkv__V1__Member *member) {
    struct listed_member *listed = etcd_alloc(call, sizeof *listed);

    snprintf(listed->peer_url, sizeof listed->peer_url, "raftkv://%s", member->peer_address);
    listed->peer_urls[0] = listed->peer_url;
    etcd__member__init(&listed->message);
    listed->message.id = member->id;
    listed->message.name = member->name;
    listed->message.peerurls = listed->peer_urls;
    listed->message.n_peerurls = 1;
    listed->message.clienturls = &member->etcd_url;
    listed->message.n_clienturls = member->etcd_url[0] ? 1 : 0;
    listed->message.islearner = member->role != RAFTKV__V1__ROLE__ROLE_VOTER;
    return &listed->message;
}

static void reply_members(struct etcd_call *call, const Raftkv__V1__Response *response) {
    Etcd__MemberListResponse reply = ETCD__MEMBER_LIST_RESPONSE__INIT;

    reply.header = etcd_header(call, 0);
    reply.n_members = response->members->n_members;
    reply.members = etcd_alloc(call, reply.n_members * sizeof *reply.members);
    for (size_t i = 0; i < reply.n_members; i++)
        reply.members[i] = list_member(call, response->members->members[i]);
    etcd_reply(call, &reply.base);
}

static void read_members(struct etcd_call *call, bool stale, etcd_done done) {
    Raftkv__V1__MembersRequest members = RAFTKV__V1__MEMBERS_REQUEST__INIT;

    members.stale = stale;
    etcd_submit(call, NATIVE(MEMBERS, members, &members), done);
}

/* The leader may lack this node's URL, as it does during an upgrade. So the local list is better,
 * unless it is older. */
static void compare_lists(struct etcd_call *call, const Raftkv__V1__Response *response) {
    const Raftkv__V1__Response *leaders = call->data;
    bool is_current =
        response->members->configuration_index >= leaders->members->configuration_index;

    reply_members(call, is_current ? response : leaders);
}

static void free_list(struct etcd_call *call) {
    protobuf_c_message_free_unpacked(call->data, NULL);
}

static void keep_list(struct etcd_call *call, const Raftkv__V1__Response *response) {
    call->data = message_copy(&response->base);
    call->release = free_list;
    read_members(call, true, compare_lists);
}

static void list_members(struct etcd_call *call) {
    const Etcd__MemberListRequest *request = call->request;

    read_members(call, !request->linearizable, request->linearizable ? keep_list : reply_members);
}

static void handle_member_list(struct etcd_call *call) {
    etcd_authorize_status(call, list_members);
}

static void reply_moved(struct etcd_call *call, const Raftkv__V1__Response *response) {
    (void)response;
    etcd_reply_header(call, 0);
}

static void move_leader(struct etcd_call *call, const Raftkv__V1__Response *response) {
    Raftkv__V1__TransferLeadershipRequest transfer;
    const Etcd__MoveLeaderRequest *request = call->request;

    raftkv__v1__transfer_leadership_request__init(&transfer);
    for (size_t i = 0; i < response->members->n_members; i++) {
        const Raftkv__V1__Member *member = response->members->members[i];

        if (member->id == request->targetid && member->role == RAFTKV__V1__ROLE__ROLE_VOTER)
            transfer.name = member->name;
    }
    if (transfer.name[0])
        etcd_submit(call, NATIVE(TRANSFER_LEADERSHIP, transfer_leadership, &transfer), reply_moved);
    else
        etcd_fail(call, RPC_FAILED_PRECONDITION, "etcdserver: bad leader transferee");
}

static void handle_move_leader(struct etcd_call *call) {
    read_members(call, false, move_leader);
}

static const struct rpc_method methods[] = {
    ETCD_UNARY("/etcdserverpb.Cluster/MemberList", member_list_request, handle_member_list,
               "cluster/member/list"),
    ETCD_UNIMPLEMENTED("/etcdserverpb.Cluster/MemberAdd",
                       "raftkv: use \"raftkvctl add-voter\" or \"raftkvctl add-nonvoter\"",
                       "cluster/member/add"),
    ETCD_UNIMPLEMENTED("/etcdserverpb.Cluster/MemberRemove",
                       "raftkv: use \"raftkvctl remove-server\"", "cluster/member/remove"),
    ETCD_UNIMPLEMENTED(
        "/etcdserverpb.Cluster/MemberUpdate",
        "raftkv: change AdvertisePeers=, restart the node, and check with \"raftkvctl members\"",
        "cluster/member/update"),
    ETCD_UNIMPLEMENTED("/etcdserverpb.Cluster/MemberPromote", "raftkv: use \"raftkvctl add-voter\"",
                       "cluster/member/promote"),
    ETCD_UNARY("/etcdserverpb.Maintenance/MoveLeader", move_leader_request, handle_move_leader,
               "maintenance/transfer-leadership"),
};

void etcd_add_cluster(struct etcd *etcd, struct rpc_server *server) {
    rpc_server_add(server, methods, sizeof methods / sizeof *methods, etcd);
}
