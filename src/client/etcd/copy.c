#include "client/etcd/copy.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <openssl/evp.h>
#include <openssl/sha.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>

#include "base/check.h"
#include "base/version.h"
#include "client/etcd/lease_index.h"
#include "client/output/progress.h"
#include "format/backup_read.h"
#include "format/snapshot_write.h"

struct copy {
    struct remote *remote;
    struct target *target;
    FILE *errors;
    struct lease_index leases;
    struct snapshot_writer snapshot;
    struct backup_writer backup;
    struct buffer chunk, output;
    uint64_t size;
    uint64_t excess; /* items above a limit; after the first, the rest is only checked */
};

static void copy_deinit(struct copy *copy) {
    lease_index_deinit(&copy->leases);
    backup_writer_deinit(&copy->backup);
    buffer_deinit(&copy->chunk);
    buffer_deinit(&copy->output);
}

/* Next to the backup, because /tmp may be in memory. */
static int open_spool(struct copy *copy) {
    _cleanup_free_ char *path = xasprintf("%s.XXXXXX", copy->target->final);
    int fd = mkostemp(path, O_CLOEXEC);

    if (fd < 0)
        return -errno;
    unlink(path);
    copy->leases.spool = fdopen(fd, "w+");
    check(copy->leases.spool);
    return 0;
}

static int begin(struct copy *copy, const struct keyspace *keyspace) {
    struct backup_header header = {
        .cluster_id = keyspace->cluster_id,
        .snapshot.index = keyspace->revision,
        .snapshot.term = keyspace->term, /* Patroni refuses a term that falls */
        .snapshot.records_estimate = keyspace->count,
        .snapshot.protocol = PROTOCOL_V5,
        .taken = MIN((uint64_t)time(NULL), BACKUP_TAKEN_MAX),
    };

    if (ftruncate(copy->target->fd, 0) < 0 || lseek(copy->target->fd, 0, SEEK_SET) < 0)
        return -errno;
    snprintf(header.version, sizeof header.version, "%s", raftkv_version);
    copy->snapshot.index = header.snapshot.index;
    copy->snapshot.protocol = header.snapshot.protocol;
    backup_writer_begin(&copy->backup, &header, &copy->output);
    return open_spool(copy);
}

/* Writes the open chunk if it is full or the last one. */
static int flush(struct copy *copy, bool last) {
    struct failure why;
    int r;

    if (!last && !snapshot_chunk_is_full(&copy->snapshot, SNAPSHOT_CHUNK_BYTES_MAX))
        return 0;
    snapshot_end_chunk(&copy->snapshot, last, &copy->chunk);
    r = backup_writer_chunk(&copy->backup, copy->chunk.data, copy->chunk.size, &copy->output, &why);
    if (r == 0 && last)
        r = backup_writer_end(&copy->backup, &copy->output, &why);
    if (r < 0)
        return failure_set(&copy->remote->failure, ERROR_INTERNAL, "etcd sent invalid data: %s",
                           why.message);
    copy->chunk.size = 0;
    copy->size += copy->output.size;
    return target_write(copy->target, &copy->output);
}

static void check_size(struct copy *copy, const struct snapshot_record *record, const char *what,
                       size_t size, size_t limit) {
    _cleanup_free_ char *key = NULL;

    if (size <= limit)
        return;
    key = keyspace_excerpt(record->key, record->key_size);
    fprintf(copy->errors, "raftkvctl: The %s %s has %zu bytes; the limit is %zu.\n", what, key,
            size, limit);
    copy->excess++;
}

static int write_key(void *data, const struct snapshot_record *record) {
    struct copy *copy = data;
    int r = record->record.lease != 0 ? lease_index_add(&copy->leases, record) : 0;

    check_size(copy, record, "key", record->key_size, KEY_SIZE_MAX);
    check_size(copy, record, "value of", record->record.value_size, VALUE_SIZE_MAX);
    if (r != 0 || copy->excess > 0)
        return r;
    snapshot_write_record(&copy->snapshot, record, &copy->chunk);
    return flush(copy, false);
}

static int write_shared(void *data, const struct snapshot_shared *record) {
    struct copy *copy = data;

    snapshot_write_shared(&copy->snapshot, record, &copy->chunk);
    return flush(copy, false);
}

static int write_leases(struct copy *copy) {
    int r = lease_index_complete(&copy->leases, copy->remote);

    if (r != 0)
        return r;
    copy->excess += lease_index_report_excess(&copy->leases, copy->errors);
    if (copy->excess > 0)
        return failure_set(
            &copy->remote->failure, ERROR_TOO_LARGE,
            "No backup was written. Delete or shrink the data listed above in etcd.");
    return lease_index_write(&copy->leases, write_shared, copy);
}

int copy_write(struct remote *remote, struct target *target, FILE *errors,
               struct copy_result *ret) {
    _cleanup_(copy_deinit) struct copy copy = {
        .remote = remote, .target = target, .errors = errors};
    struct keyspace keyspace;
    int r = keyspace_read(remote, &keyspace);

    if (r == 0)
        r = begin(&copy, &keyspace);
    if (r == 0)
        r = keyspace_walk(remote, &keyspace, "copying", write_key, &copy);
    if (r == 0)
        r = write_leases(&copy);
    if (r == 0)
        r = flush(&copy, true);
    if (r != 0)
        return r;
    *ret = (struct copy_result){
        .keyspace = keyspace,
        .bytes = copy.snapshot.bytes,
        .size = copy.size,
        .leases = copy.leases.count,
        .expired_leases = copy.leases.expired,
    };
    return 0;
}

/* ---- verifying ---- */

static int hash_key(void *context, const struct snapshot_record *item) {
    const struct state_record *record = &item->record;
    const uint64_t numbers[] = {item->key_size,          record->value_size,
                                record->create_revision, record->modify_revision,
                                record->version,         record->lease};

    check(EVP_DigestUpdate(context, numbers, sizeof numbers) == 1);
    check(EVP_DigestUpdate(context, item->key, item->key_size) == 1);
    check(EVP_DigestUpdate(context, record->value, record->value_size) == 1);
    return 0;
}

static int hash_chunk(void *context, const struct snapshot_chunk *chunk, struct failure *failure) {
    (void)failure;
    for (size_t i = 0; i < chunk->count; i++)
        hash_key(context, &chunk->records[i]);
    return 0;
}

int copy_verify(struct remote *remote, struct target *target, const struct keyspace *keyspace) {
    uint8_t of_etcd[SHA256_DIGEST_LENGTH], of_file[SHA256_DIGEST_LENGTH];
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    const struct backup_visitor visitor = {.decoded = hash_chunk, .data = context};
    int r;

    check(context && EVP_DigestInit(context, EVP_sha256()) == 1);
    r = keyspace_walk(remote, keyspace, "verifying", hash_key, context);
    check(EVP_DigestFinal(context, of_etcd, NULL) == 1);
    check(EVP_DigestInit(context, EVP_sha256()) == 1);
    if (r == 0)
        r = target_read_back(target, &visitor, &remote->failure);
    check(EVP_DigestFinal(context, of_file, NULL) == 1);
    EVP_MD_CTX_free(context);
    if (r == 0 && memcmp(of_etcd, of_file, sizeof of_file) != 0)
        return failure_set(&remote->failure, ERROR_INTERNAL,
                           "The copy differs from etcd's revision %" PRIu64
                           ". No backup was written.",
                           keyspace->revision);
    return r;
}
