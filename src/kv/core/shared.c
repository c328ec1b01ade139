#include "kv/core/shared.h"

#include <endian.h>
#include <errno.h>
#include <string.h>

#include "base/memory.h"

/* Each name is preceded by its size. */
void shared_add_name(struct buffer *names, struct bytes name) {
    uint32_t size = (uint32_t)name.size;

    buffer_append(names, &size, sizeof size);
    buffer_append(names, name.data, name.size);
}

struct taking {
    struct state *state;
    struct buffer *names;
    int result;
};

/* Deleting a record needs no lookup while the walk is visiting it. */
static bool take_name(void *data, struct bytes name, struct bytes) {
    struct taking *taking = data;

    if (taking->names)
        shared_add_name(taking->names, name);
    taking->result = state_delete_shared(taking->state, name);
    return taking->result == 0;
}

int shared_take(struct state *state, enum shared_kind kind, uint64_t lease, struct buffer *names) {
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;
    struct bytes prefix = shared_name(kind, lease, (struct bytes){0}, &memory);
    struct taking taking = {.state = state, .names = names};

    return state_walk_shared_prefix(state, prefix, take_name, &taking) ?: taking.result;
}

bool shared_next_name(struct bytes *names, struct bytes *ret) {
    uint32_t size;

    if (names->size == 0)
        return false;
    memcpy(&size, names->data, sizeof size);
    *ret = (struct bytes){names->data + sizeof size, size};
    names->data += sizeof size + size;
    names->size -= sizeof size + size;
    return true;
}

int shared_put_message(struct state *state, struct bytes name, const ProtobufCMessage *message) {
    size_t size;
    _cleanup_free_ uint8_t *data = pack(message, 0, &size);

    return state_put_shared(state, name, (struct bytes){data, size});
}

int shared_put_number(struct state *state, struct bytes name, uint64_t number) {
    uint64_t data = htole64(number);

    return state_put_shared(state, name, (struct bytes){(const uint8_t *)&data, sizeof data});
}

int shared_get_number(struct state *state, struct bytes name, uint64_t *ret) {
    struct bytes data;
    uint64_t number;
    int r = state_get_shared(state, name, &data);

    if (r != 0)
        return r;
    if (data.size != sizeof number)
        return -EIO;
    memcpy(&number, data.data, sizeof number);
    *ret = le64toh(number);
    return 0;
}
