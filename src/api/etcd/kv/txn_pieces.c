#include "api/etcd/kv/txn_pieces.h"

#include "base/varint.h"
#include "proto/encode.h"

struct txn_piece {
    const struct txn_piece *next;
    enum { PIECE_MESSAGE, PIECE_ENTER, PIECE_LEAVE, PIECE_GAP } kind;
    const ProtobufCMessage *message;
    const ProtobufCFieldDescriptor *field;
    uint64_t size; /* of the message in that field */
};

struct splitter {
    struct arena *arena;
    const struct txn_gap *gap; /* the next one */
    const struct txn_piece **end;
};

/* The functions below append pieces. Where one returns a number, it is the encoded size of the
 * appended pieces. */

static struct txn_piece *add(struct splitter *splitter, struct txn_piece piece) {
    struct txn_piece *added = arena_take(splitter->arena, sizeof piece);

    *added = piece;
    *splitter->end = added;
    splitter->end = &added->next;
    return added;
}

static uint64_t add_message(struct splitter *splitter, const ProtobufCMessage *message) {
    add(splitter, (struct txn_piece){.kind = PIECE_MESSAGE, .message = message});
    return encoded_size(message);
}

static struct txn_piece *enter(struct splitter *splitter, const ProtobufCMessage *message,
                               const char *name) {
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(message->descriptor, name);

    return add(splitter, (struct txn_piece){.kind = PIECE_ENTER, .field = field});
}

/* Ends the nested message that `entered` began, and returns its encoded size. The tags of all such
 * fields have one byte. */
static uint64_t leave(struct splitter *splitter, struct txn_piece *entered, uint64_t size) {
    uint8_t length[VARINT_SIZE_MAX];

    entered->size = size;
    add(splitter, (struct txn_piece){.kind = PIECE_LEAVE, .field = entered->field});
    return 1 + (uint64_t)(varint_put(length, size) - length) + size;
}

static uint64_t add_level(struct splitter *splitter, const Etcd__TxnResponse *level);

static uint64_t add_operation(struct splitter *splitter, const Etcd__ResponseOp *operation) {
    struct txn_piece *entered;
    uint64_t size;

    if (operation->response_case == ETCD__RESPONSE_OP__RESPONSE_RESPONSE_TXN) {
        entered = enter(splitter, &operation->base, "response_txn");
        return leave(splitter, entered, add_level(splitter, operation->response_txn));
    }
    if (operation != splitter->gap->operation)
        return add_message(splitter, &operation->base);
    entered = enter(splitter, &operation->base, "response_range");
    size = add_message(splitter, &operation->response_range->base) + splitter->gap++->size;
    add(splitter, (struct txn_piece){.kind = PIECE_GAP});
    return leave(splitter, entered, size);
}

static uint64_t add_level(struct splitter *splitter, const Etcd__TxnResponse *level) {
    Etcd__TxnResponse *start = arena_take(splitter->arena, sizeof *start);
    uint64_t size;

    *start = *level;
    start->n_responses = 0;
    size = add_message(splitter, &start->base);
    for (size_t i = 0; i < level->n_responses; i++) {
        struct txn_piece *entered = enter(splitter, &level->base, "responses");

        size += leave(splitter, entered, add_operation(splitter, level->responses[i]));
    }
    return size;
}

uint64_t txn_pieces_split(struct arena *arena, const Etcd__TxnResponse *response,
                          const struct txn_gap *gaps, const struct txn_piece **ret) {
    return add_level(&(struct splitter){arena, gaps, ret}, response);
}

const struct txn_piece *txn_pieces_send(struct rpc_call *rpc, const struct txn_piece *piece) {
    static const Etcd__TxnResponse end = ETCD__TXN_RESPONSE__INIT;

    for (; piece; piece = piece->next) {
        if (piece->kind == PIECE_GAP)
            return piece->next;
        if (piece->kind == PIECE_MESSAGE)
            rpc_send_piece(rpc, piece->message, false);
        else if (piece->kind == PIECE_ENTER)
            rpc_enter_field(rpc, piece->field, piece->size);
        else
            rpc_leave_field(rpc, piece->field);
    }
    rpc_send_piece(rpc, &end.base, true);
    return NULL;
}
