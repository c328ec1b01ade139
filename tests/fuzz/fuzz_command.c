/*
 * Commands from the raft log: they are decoded as protobuf-c alone does it.
 *
 * Input: 2 bytes, the size of the first command; the first; the second.
 */
#include "fuzz.h"
#include "commands.h"
#include "kv/command.h"
#include "kv/kv.h"

static Raftkv__V1__Command *decode_plainly(struct input input) {
    Raftkv__V1__Command *command = reference_decode(input.data, input.size);

    if (command && command->body_case == RAFTKV__V1__COMMAND__BODY__NOT_SET) {
        raftkv__v1__command__free_unpacked(command, NULL);
        return NULL;
    }
    return command;
}

static uint8_t *encode(const Raftkv__V1__Command *command, size_t *ret_size) {
    return pack(&command->base, 0, ret_size);
}

/* kv's own encoding of it, which is what stands in a log that raftkv wrote. */
static void encode_as_kv(const Raftkv__V1__Command *command, uint8_t **ret_data, size_t *ret_size) {
    const Raftkv__V1__ContinueDeleteCommand *go_on;
    const Raftkv__V1__DeleteRangeCommand *range;
    const Raftkv__V1__PutCommand *put;

    switch (command->body_case) {
    case RAFTKV__V1__COMMAND__BODY_PUT:
        put = command->put;
        kv_encode_put(put->key.data, put->key.len, put->value.data, put->value.len, ret_data,
                      ret_size);
        return;
    case RAFTKV__V1__COMMAND__BODY_DELETE:
        kv_encode_delete(command->delete_->key.data, command->delete_->key.len, ret_data, ret_size);
        return;
    case RAFTKV__V1__COMMAND__BODY_TRANSACTION:
        kv_encode_transaction(command->transaction, ret_data, ret_size);
        return;
    case RAFTKV__V1__COMMAND__BODY_GRANT_LEASE:
        kv_encode_grant_lease(command->grant_lease->ttl_ms, command->grant_lease->lease, ret_data,
                              ret_size);
        return;
    case RAFTKV__V1__COMMAND__BODY_END_LEASE:
        kv_encode_end_lease(command->end_lease->lease, command->end_lease->granted, ret_data,
                            ret_size);
        return;
    case RAFTKV__V1__COMMAND__BODY_DELETE_RANGE:
        range = command->delete_range;
        kv_encode_delete_range(range->range, &(struct kv_step){range->keys, range->bytes}, ret_data,
                               ret_size);
        return;
    case RAFTKV__V1__COMMAND__BODY_CONTINUE_DELETE:
        go_on = command->continue_delete;
        kv_encode_continue_delete(go_on->revision, &(struct kv_step){go_on->keys, go_on->bytes},
                                  ret_data, ret_size);
        return;
    default: /* kv writes the others as they are */
        *ret_data = encode(command, ret_size);
    }
}

static void look_at_command(const Raftkv__V1__Command *command) {
    ARENA_ON_STACK(arena, 64);
    const Raftkv__V1__Command *again;
    uint8_t *data;
    size_t size;

    encode_as_kv(command, &data, &size);
    again = command_decode(&arena, data, size);
    check(again && again->body_case == command->body_case);
    if (command->body_case == RAFTKV__V1__COMMAND__BODY_PUT)
        check(again->put->key.len == command->put->key.len &&
              again->put->value.len == command->put->value.len);
    if (command->body_case == RAFTKV__V1__COMMAND__BODY_DELETE)
        check(again->delete_->key.len == command->delete_->key.len);
    if (command->body_case == RAFTKV__V1__COMMAND__BODY_TRANSACTION)
        check(again->transaction->n_operations == command->transaction->n_operations);
    free(data);
}

static void take_command(struct input input) {
    ARENA_ON_STACK(arena, 64);
    _cleanup_free_ uint8_t *copy = xmemdup(input.data, input.size);
    Raftkv__V1__Command *expected = decode_plainly(input);
    const Raftkv__V1__Command *command = command_decode(&arena, copy, input.size);

    check(!command == !expected);
    if (command) {
        size_t size, expected_size;
        uint8_t *bytes = encode(command, &size);
        uint8_t *expected_bytes = encode(expected, &expected_size);

        check(size == expected_size && memcmp(bytes, expected_bytes, size) == 0);
        free(bytes);
        free(expected_bytes);
        look_at_command(command);
        raftkv__v1__command__free_unpacked(expected, NULL);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct input input = {data, size};
    struct input first = take_part(&input, take_number(&input, 2));

    take_command(first);
    take_command(input);
    return 0;
}
