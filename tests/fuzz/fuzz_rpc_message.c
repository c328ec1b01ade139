/*
 * A transaction as JSON and as protobuf. The end of a JSON object does not depend on how the input
 * is split, what was decoded survives a round trip through JSON, and the fast decoder agrees with
 * protobuf-c. A valid one is translated into a complete native transaction.
 */
#include "api/etcd/kv/requests.h"
#include "api/etcd/kv/validate.h"
#include "api/rpc/json.h"
#include "api/rpc/limits.h"
#include "fuzz.h"
#include "kv.pb-c.h"
#include "proto/unpack.h"

static const ProtobufCMessageDescriptor *const type = &etcd__txn_request__descriptor;

static void check_equal(const ProtobufCMessage *a, const ProtobufCMessage *b) {
    size_t a_size, b_size;
    _cleanup_free_ uint8_t *a_data = pack(a, 0, &a_size), *b_data = pack(b, 0, &b_size);

    check(bytes_compare((struct bytes){a_data, a_size}, (struct bytes){b_data, b_size}) == 0);
}

static void check_translation(const Etcd__TxnRequest *txn, struct arena *arena) {
    enum { TXN_OPERATIONS = 128 };
    Raftkv__V1__TransactionRequest *native;

    if (etcd_validate_txn(txn, TXN_OPERATIONS))
        return;
    native = etcd_native_txn(arena, txn);
    etcd_defer_ranges(txn, native);
    check(protobuf_c_message_check(&native->base));
}

static void check_round_trip(const ProtobufCMessage *message, struct arena *arena) {
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    ProtobufCMessage *again;

    json_put_message(&text, message);
    check(json_to_message(type, buffer_bytes(&text), arena, &again, NULL) == 0);
    check_equal(message, again);
    check_translation((const Etcd__TxnRequest *)message, arena);
}

static struct bytes scan_bytewise(struct bytes all) {
    struct bytes input = {all.data, 0}, text = {0};
    struct json_scanner scanner = {0};

    for (size_t i = 0; i < all.size && text.size == 0; i++) {
        input.size++;
        if (json_scan(&scanner, &input, &text, NULL) != 0)
            break;
    }
    return text;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    ARENA_ON_STACK(arena, 16);
    struct decode_memory memory = {.arena = &arena};
    struct bytes all = {data, size}, input = all, text;
    ProtobufCMessage *message =
        decode_plain(type, all, memory, RPC_FIELDS_MAX, RPC_FIELDS_MAX, RPC_DEPTH_MAX);

    if (message) {
        check_equal(message, decode_any(type, all, memory));
        check_round_trip(message, &arena);
    }
    (void)json_scan(&(struct json_scanner){0}, &input, &text, NULL);
    check(bytes_compare(text, scan_bytewise(all)) == 0);
    if (text.size > 0 && json_to_message(type, text, &arena, &message, NULL) == 0)
        check_round_trip(message, &arena);
    return 0;
}
