#include "backup/format/snapshot_write.h"

#include <endian.h>

#include "base/crc32c.h"
#include "base/varint.h"
#include "proto/bytes.h"
#include "proto/unpack.h"
#include "proto/encode.h"
#include "proto/wire.h"

static void count_item(struct snapshot_writer *writer, size_t size, struct buffer *chunk) {
    chunk->size += size;
    writer->size += size;
    writer->items++;
}

/* Encodes `message` at the end of the open chunk. Concatenated protobuf messages decode as one, so
 * each item can be encoded separately, as soon as it is read. */
static void append(struct snapshot_writer *writer, const Raftkv__V1__SnapshotChunk *message,
                   struct buffer *chunk) {
    size_t size = encoded_size(&message->base);
    uint8_t *place = buffer_reserve(chunk, size);

    encode_into(&message->base, place, size);
    count_item(writer, size, chunk);
}

/* ---- records, which are so many that the general encoder would take a quarter of the time ---- */

/* Field numbers, as in snapshot.proto */
enum { CHUNK_RECORDS = 6, CHUNK_SHARED = 8, CHUNK_OLD_VERSIONS = 11 };
enum { KEY = 1, VALUE, CREATE_REVISION, MODIFY_REVISION, VERSION, LEASE, END };
enum { NAME = 1, DATA };
enum { FIELD_SIZE_MAX = 1 + VARINT_SIZE_MAX }; /* a field's tag, and its number or length */

/* Returns the encoded size of a field's tag and `number`, which is the field's value or length. A
 * field that is zero or empty is omitted, and so has the size 0. */
static size_t field_size(uint64_t number) {
    return number == 0 ? 0 : 1 + varint_size(number);
}

static uint8_t *put_bytes(uint8_t *to, unsigned field, const uint8_t *data, size_t size) {
    return size > 0 ? mempcpy(wire_put_size(to, field, size), data, size) : to;
}

void snapshot_write_record(struct snapshot_writer *writer, const struct snapshot_record *record,
                           struct buffer *chunk) {
    const struct state_record *stored = &record->record;
    size_t bytes = record->key_size + stored->value_size;
    size_t size = bytes + field_size(record->key_size) + field_size(stored->value_size) +
                  field_size(stored->create_revision) + field_size(stored->modify_revision) +
                  field_size(stored->version) + field_size(stored->lease) + field_size(record->end);
    uint8_t *start = buffer_reserve(chunk, FIELD_SIZE_MAX + size), *to;

    to = wire_put_size(start, record->end != 0 ? CHUNK_OLD_VERSIONS : CHUNK_RECORDS, size);
    to = put_bytes(to, KEY, record->key, record->key_size);
    to = put_bytes(to, VALUE, stored->value, stored->value_size);
    to = wire_put_number(to, CREATE_REVISION, stored->create_revision);
    to = wire_put_number(to, MODIFY_REVISION, stored->modify_revision);
    to = wire_put_number(to, VERSION, stored->version);
    to = wire_put_number(to, LEASE, stored->lease);
    to = wire_put_number(to, END, record->end);
    count_item(writer, (size_t)(to - start), chunk);
    if (record->end == 0) {
        writer->records++;
        writer->bytes += bytes;
    }
}

/* Each key with a lease has one. */
void snapshot_write_shared(struct snapshot_writer *writer, const struct snapshot_shared *shared,
                           struct buffer *chunk) {
    size_t bytes = shared->name.size + shared->data.size;
    size_t size = bytes + field_size(shared->name.size) + field_size(shared->data.size);
    uint8_t *start = buffer_reserve(chunk, FIELD_SIZE_MAX + size), *to;

    to = wire_put_size(start, CHUNK_SHARED, size);
    to = put_bytes(to, NAME, shared->name.data, shared->name.size);
    to = put_bytes(to, DATA, shared->data.data, shared->data.size);
    count_item(writer, (size_t)(to - start), chunk);
    writer->shared_records++;
    writer->shared_bytes += bytes;
}

/* ---- other items, and the end of a chunk ---- */

void snapshot_write_changes(struct snapshot_writer *writer, const struct snapshot_changes *changes,
                            struct buffer *chunk) {
    Raftkv__V1__SnapshotChunk message = RAFTKV__V1__SNAPSHOT_CHUNK__INIT;
    Raftkv__V1__SnapshotChanges item = RAFTKV__V1__SNAPSHOT_CHANGES__INIT, *items[] = {&item};

    item.revision = changes->revision;
    item.number = changes->number;
    item.data = bytes_field(changes->data.data, changes->data.size);
    message.n_changes = 1;
    message.changes = items;
    append(writer, &message, chunk);
}

bool snapshot_chunk_is_full(const struct snapshot_writer *writer, size_t max_bytes) {
    return writer->items == SNAPSHOT_CHUNK_RECORDS_MAX || writer->size >= max_bytes;
}

void snapshot_end_chunk(struct snapshot_writer *writer, bool last, struct buffer *chunk) {
    Raftkv__V1__SnapshotChunk message = RAFTKV__V1__SNAPSHOT_CHUNK__INIT;
    uint32_t checksum;

    message.index = writer->index;
    message.sequence = writer->chunks++;
    message.last = last;
    message.total_records = writer->records + writer->shared_records;
    message.total_bytes = writer->bytes + writer->shared_bytes;
    message.protocol = writer->protocol;
    message.history_from = writer->history.from;
    message.complete_from = writer->history.complete_from;
    append(writer, &message, chunk);
    writer->checksum =
        crc32c(writer->checksum, chunk->data + chunk->size - writer->size, writer->size);
    checksum = htole32(writer->checksum);
    buffer_append(chunk, &checksum, sizeof checksum);
    writer->items = writer->size = 0;
}
