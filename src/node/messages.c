/* Decodes the messages of admitted links, and passes each to the service, the member or a transfer.
 * Also sends and receives farewells. */
#include <errno.h>

#include "node/parts.h"
#include "service/cluster/status_answers.h"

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
        if (cluster == 0 || !comes_from_a_leader(message) || node->forming->creation.in_flight)
            return 0;
        if (makes_a_member(node, from, message))
            admission_adopt_cluster(node, from);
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

    if (!known)
        return;
    known->last_forward_id = id;
    known->forwards_forgotten = false;
}

static void say_farewell(struct node *node, const struct known_member *known) {
    Raftkv__V1__PeerMessage message = RAFTKV__V1__PEER_MESSAGE__INIT;
    Raftkv__V1__Farewell farewell = RAFTKV__V1__FAREWELL__INIT;
    uint8_t *data;
    size_t size;

    farewell.last_forward_id = known->last_forward_id;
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

void messages_send_farewell(struct node *node) {
    for (size_t i = 0; i < node->peers->known_count; i++)
        if (!node->peers->known[i].forwards_forgotten &&
            member_is_peer(node->member, node->peers->known[i].id))
            say_farewell(node, &node->peers->known[i]);
}

bool messages_all_sent(const struct node *node) {
    for (size_t i = 0; i < node->peers->known_count; i++)
        if (node->host->backlog(node->host, node->peers->known[i].id) > 0)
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

/* The sender drops messages until it has the welcome, so its hello is too early for this. */
static void note_link(struct node *node, uint64_t from) {
    struct known_member *known = known_find(node, from);

    if (!known || !known->has_new_link)
        return;
    known->has_new_link = false;
    service_member_reconnects(node->service, from);
}

static int dispatch(struct node *node, uint64_t from, Raftkv__V1__PeerMessage *message,
                    const char **ret_reason) {
    int result = 0;

    node_note_alive(node, from);
    note_link(node, from);
    switch (message->body_case) {
    case RAFTKV__V1__PEER_MESSAGE__BODY_FORWARD_REQUEST:
        note_forwarded(node, from, message->forward_request->forward_id);
        receive_forwarded(node, from, message->forward_request);
        break;
    case RAFTKV__V1__PEER_MESSAGE__BODY_FAREWELL:
        hear_farewell(node, from, message->farewell);
        break;
    case RAFTKV__V1__PEER_MESSAGE__BODY_FORWARD_RESPONSE:
        service_note_answer(node->service, from, message->forward_response->forward_id);
        service_forward_response(node->service, from, message->forward_response);
        break;
    case RAFTKV__V1__PEER_MESSAGE__BODY_READ_INDEX_REQUEST:
        service_read_index_request(node->service, from, message->read_index_request);
        break;
    case RAFTKV__V1__PEER_MESSAGE__BODY_READ_INDEX_RESPONSE:
        service_read_index_response(node->service, from, message->read_index_response);
        break;
    case RAFTKV__V1__PEER_MESSAGE__BODY_LAST_BACKUP:
        if (member_is_peer(node->member, from))
            last_backup_note(node, message->last_backup->time);
        break;
    case RAFTKV__V1__PEER_MESSAGE__BODY_COPY_QUESTION:
        if (member_is_peer(node->member, from))
            copy_proofs_receive_question(node, message->copy_question);
        break;
    case RAFTKV__V1__PEER_MESSAGE__BODY_COPY_PROOF:
        if (member_is_peer(node->member, from))
            copy_proofs_receive(node, from, message->copy_proof);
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

void node_receive_part(struct node *node, uint64_t from) {
    node_note_alive(node, from);
    member_receive_part(node->member, from);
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
