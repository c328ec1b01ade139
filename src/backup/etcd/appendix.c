#include "backup/etcd/appendix.h"

#include <unistd.h>

#include "backup/etcd/bolt_write.h"
#include "backup/format/backup_read.h"
#include "backup/format/stored_lease.h"
#include "base/check.h"

enum { PADDED_TO = 4096 };

int etcd_appendix_add(struct backup_builder *builder, const struct snapshot_shared *record,
                      struct failure *failure) {
    Raftkv__V1__StoredLease lease;

    switch (record->name.data[0]) {
    case SHARED_COUNT:
    case SHARED_KEY:
    case SHARED_DELETE:
    case SHARED_PUT:
        return 0;
    case SHARED_LEASE:
        if (!lease_decode(record->name, record->data, &lease))
            return failure_set(failure, ERROR_INVALID_ARGUMENT, "The backup has an invalid lease.");
        return backup_builder_add_lease(builder, shared_lease_of(record->name), &lease, failure);
    default:
        return backup_builder_add_shared(builder, record->name, record->data, failure);
    }
}

/* A builder without keys has written nothing before it is finished. */
int etcd_appendix_write(struct backup_builder *builder, int fd, uint64_t *size,
                        struct failure *failure) {
    static const uint8_t zeros[PADDED_TO];
    struct backup_totals totals;
    struct bytes padding;
    int r;

    check(lseek(fd, (off_t)*size, SEEK_SET) >= 0);
    r = backup_builder_finish(builder, &totals, failure);
    if (r != 0)
        return r;
    padding = (struct bytes){zeros, -totals.size % PADDED_TO};
    *size += totals.size + padding.size;
    return bolt_write(fd, *size - padding.size, padding, failure);
}

static int begin(const struct etcd_file *file, struct backup_file *reader,
                 struct backup_header *ret, struct failure *failure) {
    *reader = (struct backup_file){.fd = file->bolt.fd};
    check(lseek(reader->fd, (off_t)file->appendix, SEEK_SET) >= 0);
    return backup_file_begin(reader, ret, failure);
}

int etcd_appendix_read_header(const struct etcd_file *file, struct backup_header *ret,
                              struct failure *failure) {
    _cleanup_(backup_file_deinit) struct backup_file reader = {0};

    return begin(file, &reader, ret, failure);
}

/* Stops before the trailer, whose checks the file's SHA-256 has made. */
int etcd_appendix_read(const struct etcd_file *file, struct backup_builder *builder,
                       struct buffer *leases, struct failure *failure) {
    _cleanup_(backup_file_deinit) struct backup_file reader = {0};
    _cleanup_(backup_header_deinit) struct backup_header header = {0};
    int r = begin(file, &reader, &header, failure);

    while (r == 0 && !reader.reader.complete) {
        _cleanup_(snapshot_chunk_deinit) struct snapshot_chunk chunk = {0};

        r = backup_file_next(&reader, &chunk, failure);
        for (size_t i = 0; r == 0 && i < chunk.shared_count; i++) {
            const struct snapshot_shared *record = &chunk.shared[i];

            r = etcd_appendix_add(builder, record, failure);
            if (r == 0 && record->name.data[0] == SHARED_LEASE)
                buffer_append(leases, &(uint64_t){shared_lease_of(record->name)}, sizeof(uint64_t));
        }
    }
    return r;
}
