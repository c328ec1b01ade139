/* The encoder and the deep copy, with random messages of the real schemas. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/arena.h"
#include "kv.pb-c.h"
#include "proto/copy.h"
#include "proto/encode.h"
#include "proto/unpack.h"
#include "watch.pb-c.h"

enum { MESSAGES = 3000, LEVELS = 5 };

static unsigned short seed[3] = {1, 2, 3};

static uint64_t random_below(uint64_t limit) {
    return (uint64_t)nrand48(seed) % limit;
}

/* Every encoded length is equally likely. */
static uint64_t random_number(void) {
    return ((uint64_t)jrand48(seed) << 32 ^ (uint64_t)jrand48(seed)) >> random_below(64);
}

static ProtobufCBinaryData random_text(struct arena *arena) {
    size_t size = random_below(2) ? random_below(3) : random_below(300);
    uint8_t *text = arena_take(arena, size + 1);

    memset(text, 'a' + (int)random_below(26), size);
    text[size] = '\0';
    return (ProtobufCBinaryData){size, text};
}

static ProtobufCMessage *random_message(struct arena *arena, const ProtobufCMessageDescriptor *type,
                                        unsigned levels);

/* Stores a random value at `place`, and returns the size of that value in memory. */
static size_t set_value(struct arena *arena, const ProtobufCFieldDescriptor *field, void *place,
                        unsigned levels) {
    switch (field->type) {
    case PROTOBUF_C_TYPE_MESSAGE:
        *(ProtobufCMessage **)place = random_message(arena, field->descriptor, levels - 1);
        return sizeof(void *);
    case PROTOBUF_C_TYPE_STRING:
        *(uint8_t **)place = random_text(arena).data;
        return sizeof(void *);
    case PROTOBUF_C_TYPE_BYTES:
        *(ProtobufCBinaryData *)place = random_text(arena);
        return sizeof(ProtobufCBinaryData);
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_UINT64:
    case PROTOBUF_C_TYPE_FIXED64:
        *(uint64_t *)place = random_number();
        return sizeof(uint64_t);
    default:
        *(uint32_t *)place = (uint32_t)random_number();
        return sizeof(uint32_t);
    }
}

static void set_field(struct arena *arena, const ProtobufCFieldDescriptor *field, char *message,
                      unsigned levels) {
    size_t count = random_below(4);
    char *values;

    if (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF)
        *(uint32_t *)(message + field->quantifier_offset) = field->id;
    if (field->label != PROTOBUF_C_LABEL_REPEATED) {
        set_value(arena, field, message + field->offset, levels);
        return;
    }
    values = arena_take(arena, (count + 1) * sizeof(ProtobufCBinaryData));
    *(char **)(message + field->offset) = values;
    *(size_t *)(message + field->quantifier_offset) = count;
    while (count-- > 0)
        values += set_value(arena, field, values, levels);
}

static ProtobufCMessage *random_message(struct arena *arena, const ProtobufCMessageDescriptor *type,
                                        unsigned levels) {
    static uint8_t number[] = {7}, text[] = {2, 'h', 'i'};
    static ProtobufCMessageUnknownField unknown[] = {
        {1000, PROTOBUF_C_WIRE_TYPE_VARINT, sizeof number, number},
        {999, PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED, sizeof text, text},
    };
    ProtobufCMessage *message = arena_take(arena, type->sizeof_message);

    protobuf_c_message_init(type, message);
    for (unsigned i = 0; levels > 0 && i < type->n_fields && i < 8; i++)
        set_field(arena, &type->fields[random_below(type->n_fields)], (char *)message, levels);
    message->unknown_fields = unknown;
    message->n_unknown_fields = random_below(8) == 0 ? 2 : 0;
    return message;
}

static void assert_as_protobuf_c(const ProtobufCMessage *message) {
    size_t size = protobuf_c_message_get_packed_size(message);
    _cleanup_free_ uint8_t *ours = xmalloc(size), *theirs = xmalloc(size);

    assert_int_equal(encoded_size(message), size);
    encode_into(message, ours, size);
    protobuf_c_message_pack(message, theirs);
    assert_memory_equal(ours, theirs, size);
}

static const ProtobufCMessageDescriptor *const types[] = {
    &raftkv__v1__request__descriptor,    &raftkv__v1__response__descriptor,
    &raftkv__v1__link_frame__descriptor, &raftkv__v1__peer_message__descriptor,
    &raftkv__v1__command__descriptor,    &etcd__txn_request__descriptor,
    &etcd__txn_response__descriptor,     &etcd__watch_request__descriptor,
    &etcd__watch_response__descriptor,
};

static void messages_are_encoded_as_by_protobuf_c(void **state) {
    (void)state;
    for (size_t type = 0; type < sizeof types / sizeof(void *); type++)
        for (unsigned i = 0; i < MESSAGES; i++) {
            ARENA_ON_STACK(arena, 4096);

            assert_as_protobuf_c(random_message(&arena, types[type], 1 + i % LEVELS));
        }
}

static void a_copy_equals_the_original_and_outlives_it(void **state) {
    (void)state;
    for (unsigned i = 0; i < MESSAGES; i++) {
        struct arena arena = {0};
        const ProtobufCMessage *message =
            random_message(&arena, types[i % (sizeof types / sizeof(void *))], 1 + i % LEVELS);
        ProtobufCMessage *copy = message_copy(message);
        size_t size, copy_size;
        _cleanup_free_ uint8_t *expected = pack(message, 0, &size), *actual = NULL;

        arena_deinit(&arena);
        actual = pack(copy, 0, &copy_size);
        assert_int_equal(copy_size, size);
        assert_memory_equal(actual, expected, size);
        protobuf_c_message_free_unpacked(copy, NULL);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(messages_are_encoded_as_by_protobuf_c),
        cmocka_unit_test(a_copy_equals_the_original_and_outlives_it),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
