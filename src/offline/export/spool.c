#include "offline/export/spool.h"

#include <inttypes.h>
#include <stdcountof.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "base/temporary.h"

enum {
    MEBIBYTE = 1024 * 1024,
    KEY_OVERHEAD = 56, /* bytes that the files need for a key, besides the key and its value */
};

static int check_space(const struct spool *spool, uint64_t wanted, struct failure *failure) {
    const char *directory = spool->context.temporary;
    uint64_t available = 0;

    if (!spool->gave_way && store_free_space(directory, &available) == 0 && available >= wanted)
        return 0;
    return failure_set(failure, ERROR_NO_SPACE,
                       "The conversion needs about %" PRIu64 " MiB of free space in %.300s.",
                       spool->needed / MEBIBYTE + 1, directory);
}

static int may_continue(void *data, struct failure *failure) {
    struct spool *spool = data;

    if (atomic_load(&spool->is_cancelled))
        return failure_set(failure, ERROR_UNAVAILABLE, "The conversion was cancelled.");
    return check_space(spool, spool->spared, failure);
}

void spool_init(struct spool *spool, const char *directory, uint64_t reserve, unsigned count,
                struct backup_header *header) {
    const uint64_t size =
        header->snapshot.bytes_estimate + header->snapshot.records_estimate * KEY_OVERHEAD;
    /* The node goes on writing between two looks at the disk, and while large files are freed. */
    const uint64_t spared = reserve + reserve / 4 + size / 16;

    *spool = (struct spool){
        .context = {.temporary = directory, .may_continue = may_continue, .data = spool},
        .header = *header,
        .spared = spared,
        .needed = spared + count * (size + size / 16), /* the data may grow meanwhile */
    };
    *header = (struct backup_header){0};
}

/* Replaces the message of a file's error, which would advise setting TMPDIR. */
static int explain(const struct spool *spool, int r, struct failure *failure) {
    if (r < 0)
        failure_set(failure, ERROR_INTERNAL, "Cannot use a temporary file in %.300s: %s.",
                    spool->context.temporary, strerror(-r));
    return r;
}

static int begin(struct spool *spool, struct failure *failure) {
    int r = check_space(spool, spool->needed, failure);

    if (r != 0)
        return r;
    while (spool->files_count < countof(spool->files)) {
        int fd = temporary_open(spool->context.temporary, failure);

        if (fd < 0)
            return fd;
        space_loan_begin(&spool->files[spool->files_count++], fd);
    }
    spool->stream =
        etcd_stream_new(&spool->header, spool->files[0].fd, spool->files[1].fd, &spool->context);
    return 0;
}

int spool_append(struct spool *spool, struct bytes chunk, struct failure *failure) {
    int r = spool->stream ? may_continue(spool, failure) : begin(spool, failure);

    return explain(spool, r ?: etcd_stream_add(spool->stream, chunk, failure), failure);
}

/* The client may save the snapshot on this disk, while the file of the keys shrinks. After the
 * first byte, a lack of space could only make the download fail. */
static int check_space_for_copy(struct spool *spool, struct failure *failure) {
    const uint64_t wanted = spool->spared + etcd_stream_size(spool->stream);
    struct stat keys = {0};

    (void)fstat(spool->files[0].fd, &keys);
    spool->needed = MAX(spool->needed, wanted);
    return check_space(spool, wanted - MIN(wanted, (uint64_t)keys.st_blocks * S_BLKSIZE), failure);
}

int spool_convert(struct spool *spool, struct failure *failure) {
    int r = may_continue(spool, failure) ?: etcd_stream_finish(spool->stream, failure);

    return explain(spool, r ?: check_space_for_copy(spool, failure), failure);
}

int spool_read(struct spool *spool, struct buffer *buffer, struct failure *failure) {
    return explain(spool,
                   may_continue(spool, failure) ?: etcd_stream_read(spool->stream, buffer, failure),
                   failure);
}

void spool_guard(struct spool *spool) {
    struct failure unused;

    if (!spool->stream || check_space(spool, spool->spared, &unused) == 0)
        return;
    spool_close(spool);
    spool->gave_way = true;
}

void spool_close(struct spool *spool) {
    spool->stream = etcd_stream_free(spool->stream);
    while (spool->files_count > 0)
        space_loan_end(&spool->files[--spool->files_count]);
    backup_header_deinit(&spool->header);
}
