#include "library/response.h"

#include "base/memory.h"
#include "base/arena.h"
#include "base/limits.h"

/* Arena bytes for decoding a small response, in addition to its encoded size. */
enum { PARTS_SIZE = 384 };

struct memory {
    Raftkv__V1__Response response;
    struct arena parts;
    _Alignas(16) uint8_t arena_memory[];
};

static struct memory *memory_new(size_t size) {
    struct memory *memory = xmalloc(sizeof *memory + size);

    arena_init(&memory->parts, memory->arena_memory, size);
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

Raftkv__V1__Response *response_unpack(const uint8_t *data, size_t size, const char **ret_reason) {
    struct memory *memory = memory_new(size + PARTS_SIZE);
    struct unpack_limits limits = unpack_client_limits;
    ProtobufCMessage *decoded;

    limits.size = CLIENT_FRAME_SIZE_MAX; /* an event may have two values of the largest size */
    limits.fields = unpack_peer_limits.fields;
    limits.repeated = unpack_peer_limits.repeated;
    if (unpack_into((struct decode_memory){.arena = &memory->parts},
                    &raftkv__v1__response__descriptor, (struct bytes){data, size}, &limits,
                    &decoded, ret_reason) < 0) {
        response_release(&memory->response);
        return NULL;
    }
    memory->response = *(Raftkv__V1__Response *)decoded;
    return &memory->response;
}

void response_set_failure(Raftkv__V1__Response *response, const struct failure *failure) {
    struct memory *memory = container_of(response, struct memory, response);
    size_t size = strlen(failure->message) + 1;
    Raftkv__V1__Error *error = response->error;

    error->code = (Raftkv__V1__ErrorCode)failure->code;
    error->reason = failure->reason;
    error->outcome_unknown = failure->outcome_unknown;
    error->message = memcpy(arena_take(&memory->parts, size), failure->message, size);
}
