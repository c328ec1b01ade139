#include "api/etcd/kv/txn_pieces.h"

#include "base/varint.h"
#include "proto/encode.h"

/* A pass over the response. It meets the gaps in their order. */
struct walk {
    const struct txn_pieces *pieces;
    size_t passed; /* gaps */
    struct rpc_call *rpc;
    size_t next; /* it sends only between this gap and the one before it */
};

static const struct txn_gap *gap_of(const struct walk *walk, const Etcd__ResponseOp *operation) {
    const struct txn_gap *gap = &walk->pieces->gaps[walk->passed];

    return walk->passed < walk->pieces->gap_count && gap->operation == operation ? gap : NULL;
}

static bool is_nested(const Etcd__ResponseOp *operation) {
    return operation->response_case == ETCD__RESPONSE_OP__RESPONSE_RESPONSE_TXN;
}

static Etcd__TxnResponse without_responses(const Etcd__TxnResponse *level) {
    Etcd__TxnResponse copy = *level;

    copy.n_responses = 0;
    return copy;
}

/* ---- sizes ---- */

/* Of a field with a tag of one byte that holds a message of this size. */
static uint64_t field_size(uint64_t size) {
    uint8_t length[VARINT_SIZE_MAX];

    return 1 + (uint64_t)(varint_put(length, size) - length) + size;
}

static uint64_t range_size(const struct txn_gap *gap) {
    return encoded_size(&gap->operation->response_range->base) + gap->size;
}

static uint64_t level_size(struct walk *walk, const Etcd__TxnResponse *level);

static uint64_t operation_size(struct walk *walk, const Etcd__ResponseOp *operation) {
    const struct txn_gap *gap = gap_of(walk, operation);

    if (is_nested(operation))
        return field_size(level_size(walk, operation->response_txn));
    if (!gap)
        return encoded_size(&operation->base);
    walk->passed++;
    return field_size(range_size(gap));
}

static uint64_t level_size(struct walk *walk, const Etcd__TxnResponse *level) {
    const Etcd__TxnResponse start = without_responses(level);
    uint64_t size = encoded_size(&start.base);

    for (size_t i = 0; i < level->n_responses; i++)
        size += field_size(operation_size(walk, level->responses[i]));
    return size;
}

uint64_t txn_pieces_size(const struct txn_pieces *pieces) {
    return level_size(&(struct walk){.pieces = pieces}, pieces->response);
}

/* ---- sending ---- */

static bool is_sending(const struct walk *walk) {
    return walk->passed == walk->next;
}

static const ProtobufCFieldDescriptor *field_of(const ProtobufCMessage *message, const char *name) {
    return protobuf_c_message_descriptor_get_field_by_name(message->descriptor, name);
}

static void send_piece(const struct walk *walk, const ProtobufCMessage *piece) {
    if (is_sending(walk))
        rpc_send_piece(walk->rpc, piece, false);
}

static void leave(const struct walk *walk, const ProtobufCMessage *message, const char *name) {
    if (is_sending(walk))
        rpc_leave_field(walk->rpc, field_of(message, name));
}

static void send_level(struct walk *walk, const Etcd__TxnResponse *level);

static void send_operation(struct walk *walk, const Etcd__ResponseOp *operation) {
    const struct txn_gap *gap = gap_of(walk, operation);
    struct walk ahead = *walk;

    if (gap) {
        if (is_sending(walk))
            rpc_enter_field(walk->rpc, field_of(&operation->base, "response_range"),
                            range_size(gap));
        send_piece(walk, &operation->response_range->base);
        walk->passed++;
        leave(walk, &operation->base, "response_range");
    } else if (is_nested(operation)) {
        if (is_sending(walk))
            rpc_enter_field(walk->rpc, field_of(&operation->base, "response_txn"),
                            level_size(&ahead, operation->response_txn));
        send_level(walk, operation->response_txn);
        leave(walk, &operation->base, "response_txn");
    } else {
        send_piece(walk, &operation->base);
    }
}

static void send_level(struct walk *walk, const Etcd__TxnResponse *level) {
    const Etcd__TxnResponse start = without_responses(level);

    send_piece(walk, &start.base);
    for (size_t i = 0; i < level->n_responses; i++) {
        struct walk ahead = *walk;

        if (is_sending(walk))
            rpc_enter_field(walk->rpc, field_of(&level->base, "responses"),
                            operation_size(&ahead, level->responses[i]));
        send_operation(walk, level->responses[i]);
        leave(walk, &level->base, "responses");
    }
}

void txn_pieces_send(struct rpc_call *rpc, const struct txn_pieces *pieces, size_t next) {
    static const Etcd__TxnResponse end = ETCD__TXN_RESPONSE__INIT;
    struct walk walk = {.rpc = rpc, .pieces = pieces, .next = next};

    send_level(&walk, pieces->response);
    if (is_sending(&walk))
        rpc_send_piece(rpc, &end.base, true);
}
