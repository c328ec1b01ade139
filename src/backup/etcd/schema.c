#include "backup/etcd/schema.h"

#include <endian.h>

static const struct unpack_limits limits = {
    .size = BOLT_VALUE_MAX, .repeated = 100000, .fields = 500000, .depth = 3};

bool schema_is_named(struct bytes key, const char *name) {
    return bytes_compare(key, (struct bytes){(const uint8_t *)name, strlen(name)}) == 0;
}

int schema_read_revision(struct bytes stored, uint64_t offset, uint64_t *ret, bool *ret_deletes,
                         struct failure *failure) {
    const bool deletes =
        stored.size == SCHEMA_REVISION_SIZE + 1 && stored.data[SCHEMA_REVISION_SIZE] == 't';
    uint64_t number;

    if ((stored.size != SCHEMA_REVISION_SIZE && !deletes) || stored.data[sizeof number] != '_')
        return bolt_damaged(failure, offset, "a revision is malformed.");
    memcpy(&number, stored.data, sizeof number);
    if (be64toh(number) >= BACKUP_NUMBER_LIMIT)
        return bolt_damaged(failure, offset, "a revision is not below 2^61.");
    *ret = be64toh(number);
    *ret_deletes = deletes;
    return 0;
}

struct bytes schema_write_revision(uint64_t revision, uint64_t place,
                                   uint8_t memory[static SCHEMA_REVISION_SIZE]) {
    revision = htobe64(revision);
    place = htobe64(place);
    memcpy(memory, &revision, sizeof revision);
    memory[sizeof revision] = '_';
    memcpy(memory + sizeof revision + 1, &place, sizeof place);
    return (struct bytes){memory, SCHEMA_REVISION_SIZE};
}

int schema_decode(const ProtobufCMessageDescriptor *type, struct bytes data, uint64_t offset,
                  void *ret, struct failure *failure) {
    const char *reason;

    if (unpack(type, data.data, data.size, &limits, ret, &reason) == 0)
        return 0;
    bolt_damaged(failure, offset, "%s", reason);
    return ERROR_INVALID_ARGUMENT;
}

void schema_free(void *pointer) {
    ProtobufCMessage *message = *(ProtobufCMessage **)pointer;

    if (message)
        protobuf_c_message_free_unpacked(message, NULL);
}
