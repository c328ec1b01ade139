/* doors: what other nodes are allowed to do here: who may link, and where their messages go. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/defect.h"
#include "node/node_internal.h"
#include "store/fs/space.h"

/*
 * A name that the configuration gives to another member: the claimant's disk was wiped (then it has
 * a new id, and must be removed and added again; hazard L7). Unless it has joined the cluster
 * since: then the configuration that is applied here is old, after a restart perhaps very old, and
 * only the serving leader knows better.
 */
static int check_against_configuration(const struct node *node, const struct identity *from,
                                       struct failure *failure) {
    const struct configuration *configuration = member_configuration(node->member);
    const struct server *named = configuration_find_name(configuration, from->name);
    const struct server *server = configuration_find(configuration, from->member_id);
    struct member_view view;

    member_get_view(node->member, &view);
    if (server && strcmp(server->name, from->name) != 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "Member %016llx is named %s in the configuration, but calls itself %s.",
                           (unsigned long long)from->member_id, server->name, from->name);
    if (!server && named &&
        (from->cluster_id == 0 || view.serving || DEFECT(REPLACED_MEMBER_LOCKED_OUT)))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The name %s belongs to member %016llx, not to %016llx. If its data "
                           "directory is new, remove the member and add it again.",
                           from->name, (unsigned long long)named->id,
                           (unsigned long long)from->member_id);
    return 0;
}

int doors_check_identity(struct node *node, const struct identity *from, struct failure *failure) {
    uint64_t own_cluster = node->identity.cluster_id;
    int result;

    if (from->member_id == 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT, "A member id must not be 0.");
    if (from->member_id == node->identity.member_id)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "This is the node %s itself, or a copy of its data directory.",
                           node->identity.name);
    if (own_cluster != 0 && from->cluster_id != 0 && from->cluster_id != own_cluster)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "This node belongs to cluster %016llx, not to %016llx.",
                           (unsigned long long)own_cluster, (unsigned long long)from->cluster_id);
    if (from->protocol < kv_protocol(node->state))
        return failure_set(
            failure, ERROR_UNSUPPORTED,
            "Member %s runs an older raftkv that cannot read this cluster's log; upgrade it.",
            from->name);
    result = copies_check(node, from, failure);
    return result == 0 ? check_against_configuration(node, from, failure) : result;
}

static int check_expected(const struct node *node, uint64_t expected, struct failure *failure) {
    if (expected == 0 || expected == node->identity.member_id)
        return 0;
    return failure_set(
        failure, ERROR_NOT_FOUND,
        "This is member %016llx (%s), not %016llx: it has a different data directory.",
        (unsigned long long)node->identity.member_id, node->identity.name,
        (unsigned long long)expected);
}

/* The leader knows who was removed. Others may not have heard yet of a member that was added. */
static int check_membership(const struct node *node, const struct identity *from,
                            struct failure *failure) {
    struct configuration peers;
    struct member_view view;

    member_get_view(node->member, &view);
    member_peers(node->member, &peers);
    if (configuration_find(&peers, from->member_id))
        return 0;
    if (view.serving)
        return failure_set(failure, ERROR_NOT_FOUND, "%s is not a member of the cluster.",
                           from->name);
    if (node->identity.cluster_id != 0 && from->cluster_id == 0)
        return failure_set(failure, ERROR_NOT_FOUND, "%s has not joined the cluster.", from->name);
    return 0;
}

static void remember(struct node *node, const struct identity *from) {
    known_remember(node, from);
    runs_note(node);
}

int node_admit(struct node *node, const struct identity *from, uint64_t expected,
               struct failure *failure) {
    int result = check_expected(node, expected, failure);

    if (node->copies.undecided)
        return failure_set(failure, ERROR_UNAVAILABLE,
                           "%s is still checking whether its data directory is a copy.",
                           node->identity.name);
    if (result == 0)
        result = doors_check_identity(node, from, failure);
    if (result == 0)
        result = check_membership(node, from, failure);
    if (result == 0)
        remember(node, from);
    return result;
}

int node_check_welcome(struct node *node, const struct identity *from, uint64_t expected,
                       struct failure *failure) {
    int result;

    if (expected != 0 && from->member_id != expected)
        return failure_set(failure, ERROR_NOT_FOUND,
                           "Member %016llx (%s) answered at that address; expected %016llx.",
                           (unsigned long long)from->member_id, from->name,
                           (unsigned long long)expected);
    result = doors_check_identity(node, from, failure);
    if (result == 0)
        remember(node, from);
    return result;
}

struct adoption {
    struct job job;
    struct node *node;
    int result;
};

int doors_write_cluster(struct node *node) {
    int result;

    if (!node->cluster_unwritten)
        return 0;
    result = directory_set_cluster(&node->directory, node->identity.cluster_id, false);
    node->cluster_unwritten = result < 0;
    return store_space_error(result);
}

static void run_adoption(struct job *job) {
    struct adoption *adoption = container_of(job, struct adoption, job);

    adoption->node->cluster_unwritten = true;
    adoption->result = doors_write_cluster(adoption->node);
}

static void adoption_done(struct job *job) {
    struct adoption *adoption = container_of(job, struct adoption, job);

    /* Without space the next write to the log, which waits for space, tries again. */
    if (adoption->result < 0 && adoption->result != -ENOSPC)
        node_fatal(adoption->node, "Cannot write the cluster id", adoption->result);
    free(adoption);
}

/*
 * A node without a cluster takes the id of the one whose leader sends it the first entries, or its
 * state: a leader writes to members only. The log lane is serial, so the id is durable before any
 * of those entries is.
 */
void doors_adopt(struct node *node, uint64_t from) {
    struct adoption *adoption = xcalloc(1, sizeof *adoption);
    struct journal_event event = JOURNAL_EVENT(MESSAGE_CLUSTER_JOINED);

    node->identity.cluster_id = known_cluster_of(node, from);
    check(node->identity.cluster_id != 0);
    node_event(&event, node, 0, NULL);
    journal_with(LOG_NOTICE, event.fields, "This node is joining cluster %016llx.",
                 (unsigned long long)node->identity.cluster_id);
    *adoption = (struct adoption){
        .job = {.run = run_adoption, .done = adoption_done},
        .node = node,
    };
    node->host->submit(node->host, LANE_LOG, &adoption->job);
}

static bool comes_from_a_leader(const Raftkv__V1__PeerMessage *message) {
    return message->body_case == RAFTKV__V1__PEER_MESSAGE__BODY_APPEND_ENTRIES ||
           message->body_case == RAFTKV__V1__PEER_MESSAGE__BODY_SNAPSHOT_PART;
}

/* A leader whose log does not begin at the beginning any more sends its state instead of the first
 * entries. */
static bool makes_a_member(const struct node *node, uint64_t from,
                           const Raftkv__V1__PeerMessage *message) {
    struct member_view view;

    if (message->body_case == RAFTKV__V1__PEER_MESSAGE__BODY_APPEND_ENTRIES)
        return message->append_entries->n_entries > 0;
    member_get_view(node->member, &view);
    return view.leader == from;
}

static int receive_raft(struct node *node, uint64_t from, Raftkv__V1__PeerMessage *message,
                        const char **ret_reason) {
    uint64_t cluster = known_cluster_of(node, from);

    if (node->identity.cluster_id == 0) {
        if (cluster == 0 || !comes_from_a_leader(message))
            return 0;
        if (makes_a_member(node, from, message))
            doors_adopt(node, from);
    } else if (cluster == 0 && !member_is_peer(node->member, from)) {
        /* A joiner said hello before it belonged to the cluster; its link has not changed since. */
        *ret_reason = "the sender belongs to no cluster";
        return -EBADMSG;
    } else if (cluster != 0 && cluster != node->identity.cluster_id) {
        *ret_reason = "the sender belongs to another cluster";
        return -EBADMSG;
    }
    if (message->body_case == RAFTKV__V1__PEER_MESSAGE__BODY_SNAPSHOT_PART)
        staging_receive(node, from, message->snapshot_part);
    else if (message->body_case == RAFTKV__V1__PEER_MESSAGE__BODY_SNAPSHOT_ACK)
        streams_receive_ack(node, from, message->snapshot_ack);
    else
        return member_receive(node->member, from, message, ret_reason);
    return 0;
}

/* ---- farewells ---- */

static void note_forwarded(struct node *node, uint64_t from, uint64_t id) {
    struct known_member *known = known_find(node, from);

    if (known)
        known->last_forward_id = id;
}

static void say_farewell(struct node *node, const struct known_member *known) {
    Raftkv__V1__PeerMessage message = RAFTKV__V1__PEER_MESSAGE__INIT;
    Raftkv__V1__Farewell farewell = RAFTKV__V1__FAREWELL__INIT;
    uint8_t *data;
    size_t size;

    farewell.last_forward_id = DEFECT(FAREWELL_TO_ALL) ? 0 : known->last_forward_id;
    farewell.incarnation = node->identity.incarnation;
    message.body_case = RAFTKV__V1__PEER_MESSAGE__BODY_FAREWELL;
    message.farewell = &farewell;
    data = pack(&message.base, 0, &size);
    node->host->send(node->host, known->id, false, data, size);
}

/* One of a former run, which a lost segment has held up, says nothing about this one. */
static void hear_farewell(struct node *node, uint64_t from, const Raftkv__V1__Farewell *farewell) {
    const struct known_member *known = known_find(node, from);

    if (known && known->incarnation == farewell->incarnation)
        service_member_leaves(node->service, from, farewell->last_forward_id);
}

void doors_say_farewell(struct node *node) {
    for (size_t i = 0; i < node->known_count; i++)
        if (!node->known[i].forwards_forgotten && member_is_peer(node->member, node->known[i].id))
            say_farewell(node, &node->known[i]);
}

bool doors_all_sent(const struct node *node) {
    for (size_t i = 0; i < node->known_count; i++)
        if (node->host->backlog(node->host, node->known[i].id) > 0)
            return false;
    return true;
}

/* Only members vouch for those who ask. A follower also has links to nodes that were removed, or
 * that it has not heard of yet. */
static void receive_forwarded(struct node *node, uint64_t from,
                              Raftkv__V1__ForwardRequest *message) {
    if (!member_is_peer(node->member, from))
        raftkv__v1__asker__free_unpacked(TAKE(message->asker), NULL);
    if (message->request)
        service_forward_request(node->service, from, message);
}

static int dispatch(struct node *node, uint64_t from, Raftkv__V1__PeerMessage *message,
                    const char **ret_reason) {
    int result = 0;

    switch (message->body_case) {
    case RAFTKV__V1__PEER_MESSAGE__BODY_FORWARD_REQUEST:
        note_forwarded(node, from, message->forward_request->forward_id);
        receive_forwarded(node, from, message->forward_request);
        break;
    case RAFTKV__V1__PEER_MESSAGE__BODY_FAREWELL:
        hear_farewell(node, from, message->farewell);
        break;
    case RAFTKV__V1__PEER_MESSAGE__BODY_FORWARD_RESPONSE:
        service_forward_response(node->service, from, message->forward_response);
        break;
    case RAFTKV__V1__PEER_MESSAGE__BODY_READ_INDEX_REQUEST:
        service_read_index_request(node->service, from, message->read_index_request);
        break;
    case RAFTKV__V1__PEER_MESSAGE__BODY_READ_INDEX_RESPONSE:
        service_read_index_response(node->service, from, message->read_index_response);
        break;
    case RAFTKV__V1__PEER_MESSAGE__BODY__NOT_SET:
        break; /* a newer kind of message */
    default:
        result = receive_raft(node, from, message, ret_reason);
        break;
    }
    return result;
}

/* Whether the receiver keeps parts of such a message, which must then be on the heap. */
static bool is_taken_apart(unsigned body) {
    return body == RAFTKV__V1__PEER_MESSAGE__BODY_FORWARD_REQUEST ||
           body == RAFTKV__V1__PEER_MESSAGE__BODY_SNAPSHOT_PART;
}

int node_receive(struct node *node, uint64_t from, const uint8_t *data, size_t size,
                 const char **ret_reason) {
    const ProtobufCMessageDescriptor *type = &raftkv__v1__peer_message__descriptor;
    ARENA_ON_STACK(arena, 8192);
    ProtobufCMessage *base;
    int result;

    /* The first tag predicts the body, which usually saves decoding the message twice. */
    if (size == 0 || !is_taken_apart(data[0] >> 3)) {
        if (unpack_into((struct decode_memory){&arena, .borrows = true}, type,
                        (struct bytes){data, size}, &unpack_peer_limits, &base, ret_reason) < 0)
            return -EBADMSG;
        if (!is_taken_apart(((Raftkv__V1__PeerMessage *)base)->body_case))
            return dispatch(node, from, (Raftkv__V1__PeerMessage *)base, ret_reason);
    }
    if (unpack(type, data, size, &unpack_peer_limits, &base, ret_reason) < 0)
        return -EBADMSG;
    result = dispatch(node, from, (Raftkv__V1__PeerMessage *)base, ret_reason);
    protobuf_c_message_free_unpacked(base, NULL);
    return result;
}
