/*
 * Each record follows a little-endian number of 8 bytes. Its low 7 bytes are the record's size, and
 * the record is padded to a multiple of 8 bytes. The unused rest of the file is zero.
 *
 * A restore writes these records: a checksum, the metadata, an empty snapshot, one entry for each
 * member, the raft state, and a snapshot at the last entry. etcd appends to them when it runs.
 */
#include "backup/etcd/wal.h"

#include <endian.h>
#include <errno.h>
#include <sys/param.h>

#include "backup/etcd/schema.h"
#include "base/crc32c.h"
#include "base/file.h"

enum record_type { RECORD_METADATA = 1, RECORD_ENTRY, RECORD_STATE, RECORD_CRC, RECORD_SNAPSHOT };
enum { READ_MAX = 256 * 1024, ALIGNMENT = 8 };

struct reader {
    struct bytes rest;
    uint32_t checksum;
};

/* Takes the next record if it is intact and of this kind. Unless `type` is NULL, decodes the
 * record's data as schema_decode() does. */
static bool take(struct reader *reader, enum record_type kind,
                 const ProtobufCMessageDescriptor *type, void *ret) {
    _cleanup_(schema_free) Etcd__WalRecord *record = NULL;
    uint64_t size, length;
    struct bytes data;

    if (reader->rest.size < sizeof size)
        return false;
    memcpy(&size, reader->rest.data, sizeof size);
    size = le64toh(size) & (UINT64_MAX >> 8);
    length = sizeof size + roundup(size, ALIGNMENT);
    if (length > reader->rest.size ||
        schema_decode(&etcd__wal_record__descriptor,
                      (struct bytes){reader->rest.data + sizeof size, size}, 0, &record, NULL) != 0)
        return false;
    data = (struct bytes){record->data.data, record->data.len};
    if (record->type != kind || record->crc != crc32c(reader->checksum, data.data, data.size) ||
        (type && schema_decode(type, data, 0, ret, NULL) != 0))
        return false;
    reader->checksum = record->crc;
    reader->rest = (struct bytes){reader->rest.data + length, reader->rest.size - length};
    return true;
}

static bool take_member(struct reader *reader, uint64_t own_id, struct etcd_wal *wal) {
    _cleanup_(schema_free) Etcd__WalEntry *entry = NULL;

    if (!take(reader, RECORD_ENTRY, &etcd__wal_entry__descriptor, &entry) || !entry->change ||
        entry->change->member.len == 0)
        return false;
    if (entry->change->member_id == own_id)
        wal->own = wal->count;
    wal->members[wal->count++] =
        xasprintf("%.*s", (int)entry->change->member.len, (char *)entry->change->member.data);
    return true;
}

static bool is_zero(struct bytes data) {
    for (size_t i = 0; i < data.size; i++)
        if (data.data[i] != 0)
            return false;
    return true;
}

static bool parse(struct bytes content, struct etcd_wal *wal) {
    _cleanup_(schema_free) Etcd__WalMetadata *metadata = NULL;
    _cleanup_(schema_free) Etcd__WalSnapshot *snapshot = NULL;
    struct reader reader = {.rest = content};

    if (!take(&reader, RECORD_CRC, NULL, NULL) ||
        !take(&reader, RECORD_METADATA, &etcd__wal_metadata__descriptor, &metadata) ||
        !take(&reader, RECORD_SNAPSHOT, NULL, NULL))
        return false;
    wal->cluster_id = metadata->cluster_id;
    while (!take(&reader, RECORD_STATE, NULL, NULL))
        if (wal->count == MEMBERS_MAX || !take_member(&reader, metadata->member_id, wal))
            return false;
    return take(&reader, RECORD_SNAPSHOT, &etcd__wal_snapshot__descriptor, &snapshot) &&
           snapshot->index == wal->count && wal->own < wal->count && is_zero(reader.rest);
}

int etcd_wal_read(struct etcd_wal *ret, const char *directory) {
    _cleanup_free_ char *path = xasprintf("%s/" ETCD_FIRST_WAL, directory);
    _cleanup_(buffer_deinit) struct buffer content = BUFFER_NULL;
    struct etcd_wal wal = {.own = SIZE_MAX};
    int r = file_load(path, O_NONBLOCK, READ_MAX, &content);

    if (r < 0 && r != -EFBIG)
        return r;
    if (!parse(buffer_bytes(&content), &wal)) {
        etcd_wal_deinit(&wal);
        return ERROR_NOT_FOUND;
    }
    *ret = wal;
    return 0;
}

void etcd_wal_deinit(struct etcd_wal *wal) {
    while (wal->count > 0)
        free(wal->members[--wal->count]);
}
