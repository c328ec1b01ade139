#include "library/response.h"

#include "base/memory.h"
#include "base/arena.h"

enum {
    ROOM_FOR_PARTS = 384, /* of a small answer, beside the bytes that it came as */
    ERROR_FIELD = 2,
};

struct memory {
    Raftkv__V1__Response response;
    struct arena parts;
    _Alignas(16) uint8_t room[];
};

/* ---- memory ---- */

static void *take(void *data, size_t size) {
    return arena_take(data, size);
}

static void give_back_later(void *data, void *part) {
    (void)data;
    (void)part;
}

static struct memory *memory_new(size_t size) {
    struct memory *memory = xmalloc(sizeof *memory + size);

    raftkv__v1__response__init(&memory->response);
    arena_init(&memory->parts, memory->room, size);
    return memory;
}

void response_release(Raftkv__V1__Response *response) {
    struct memory *memory;

    if (!response)
        return;
    memory = container_of(response, struct memory, response);
    arena_deinit(&memory->parts);
    free(memory);
}

/* ---- decoding ---- */

/* The bytes have been checked, so that it ends within them. */
static uint64_t take_varint(const uint8_t **at) {
    uint64_t value = 0;
    unsigned shift = 0;

    for (; **at & 0x80; ++*at, shift += 7)
        value |= (uint64_t)(**at & 0x7f) << shift;
    return value | (uint64_t) * (*at)++ << shift;
}

/* Field by field, as protobuf-c would look for each of the forty that a response may have. False:
 * one is not known, or there are two bodies. */
static bool decode_fields(Raftkv__V1__Response *response, ProtobufCAllocator *allocator,
                          const uint8_t *at, const uint8_t *end) {
    while (at < end) {
        unsigned number = (unsigned)(take_varint(&at) >> 3);
        const ProtobufCFieldDescriptor *field =
            protobuf_c_message_descriptor_get_field(&raftkv__v1__response__descriptor, number);
        ProtobufCMessage *message;
        uint64_t value;

        if (!field || (field->type != PROTOBUF_C_TYPE_MESSAGE && number != 1))
            return false;
        value = take_varint(&at);
        if (number == 1) {
            response->id = value;
            continue;
        }
        message = protobuf_c_message_unpack(field->descriptor, allocator, value, at);
        if (!message || (number == ERROR_FIELD ? response->error != NULL : response->body_case > 0))
            return false;
        if (number == ERROR_FIELD) {
            response->error = (Raftkv__V1__Error *)message;
        } else {
            response->body_case = (Raftkv__V1__Response__BodyCase)number;
            response->put = (Raftkv__V1__PutResponse *)message; /* whichever it is */
        }
        at += value;
    }
    return true;
}

Raftkv__V1__Response *response_unpack(const uint8_t *data, size_t size, const char **ret_reason) {
    const ProtobufCMessageDescriptor *type = &raftkv__v1__response__descriptor;
    struct memory *memory;
    ProtobufCAllocator allocator = {.alloc = take, .free = give_back_later};
    const Raftkv__V1__Response *decoded;

    if (unpack_check(type, data, size, &unpack_client_limits, ret_reason) < 0)
        return NULL;
    memory = memory_new(size + ROOM_FOR_PARTS);
    allocator.allocator_data = &memory->parts;
    if (decode_fields(&memory->response, &allocator, data, data + size))
        return &memory->response;
    decoded = (const Raftkv__V1__Response *)protobuf_c_message_unpack(type, &allocator, size, data);
    if (!decoded) {
        response_release(&memory->response);
        *ret_reason = "The message cannot be decoded.";
        return NULL;
    }
    memory->response = *decoded;
    return &memory->response;
}
