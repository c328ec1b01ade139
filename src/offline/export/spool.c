#include "offline/export/spool.h"

#include <inttypes.h>
#include <sys/param.h>
#include <unistd.h>

#include "backup/etcd/bolt.h"
#include "base/temporary.h"
#include "offline/export/export.h"
#include "store/fs/space.h"

enum {
    MEBIBYTE = 1024 * 1024,
    KEY_OVERHEAD = 64, /* bytes that etcd's format needs for a key, besides the key and its value */
};

void spool_init(struct spool *spool, const char *directory, uint64_t reserve,
                const struct snapshot_header *header) {
    const uint64_t size = header->bytes_estimate + header->records_estimate * KEY_OVERHEAD;

    /* The node reserves more while it has large leases (node/storage/space.c), and some space is
     * used between two looks at the disk. */
    *spool = (struct spool){.directory = directory,
                            .size = size,
                            .spared = reserve + reserve / 4 + 3 * MIN(size, LEASE_BYTES_MAX),
                            .backup = -1,
                            .snapshot = -1};
}

static int check_space(const struct spool *spool, uint64_t wanted, struct failure *failure) {
    uint64_t available = 0;

    if (store_free_space(spool->directory, &available) == 0 && available >= spool->spared + wanted)
        return 0;
    return failure_set(failure, ERROR_NO_SPACE,
                       "The conversion needs about %" PRIu64 " MiB of free space in %.300s.",
                       (spool->spared + 2 * spool->size) / MEBIBYTE + 1, spool->directory);
}

static int may_continue(void *data, struct failure *failure) {
    struct spool *spool = data;

    if (atomic_load(&spool->is_cancelled))
        return failure_set(failure, ERROR_UNAVAILABLE, "The conversion was cancelled.");
    return check_space(spool, 0, failure);
}

/* Replaces the message of a file's error, which would advise setting TMPDIR. */
static int explain(const struct spool *spool, int r, struct failure *failure) {
    if (r < 0)
        failure_set(failure, ERROR_INTERNAL, "Cannot use a temporary file in %.300s: %s.",
                    spool->directory, strerror(-r));
    return r;
}

static int create(const struct spool *spool, int *fd, struct failure *failure) {
    *fd = temporary_open(spool->directory, failure);
    return MIN(*fd, 0);
}

int spool_append(struct spool *spool, struct bytes data, struct failure *failure) {
    int r = spool->backup >= 0 ? may_continue(spool, failure)
                               : check_space(spool, 2 * spool->size, failure)
                                     ?: create(spool, &spool->backup, failure);

    if (r == 0)
        r = temporary_write(spool->backup, spool->directory, data, failure);
    return explain(spool, r, failure);
}

int spool_convert(struct spool *spool, struct failure *failure) {
    const struct backup_context context = {
        .temporary = spool->directory, .may_continue = may_continue, .data = spool};
    _cleanup_(backup_keys_deinit) struct backup_keys backup = {.fd = spool->backup,
                                                               .context = &context};
    struct etcd_exported exported;
    int r = create(spool, &spool->snapshot, failure);

    if (r == 0)
        r = etcd_export(&backup,
                        &(struct etcd_export_options){.output = spool->snapshot, .is_spool = true},
                        &exported, failure);
    if (r == 0)
        spool->size = exported.size;
    return explain(spool, r, failure);
}

int spool_read(struct spool *spool, struct buffer *buffer, struct failure *failure) {
    int r = bolt_read(spool->snapshot, spool->offset, MIN(spool->size - spool->offset, MEBIBYTE),
                      buffer, failure);

    spool->offset += buffer->size;
    return explain(spool, r, failure);
}

void spool_close(struct spool *spool) {
    if (spool->backup >= 0)
        close(spool->backup);
    if (spool->snapshot >= 0)
        close(spool->snapshot);
    spool->backup = spool->snapshot = -1;
}
