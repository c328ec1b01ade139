/* Opens etcd's file: takes its lock, checks its digest, and reads its metadata. */
#include <endian.h>
#include <errno.h>
#include <inttypes.h>
#include <openssl/sha.h>
#include <sys/file.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "backup/etcd/bolt_write.h"
#include "backup/etcd/schema.h"
#include "backup/format/backup_read.h"
#include "backup/format/digest.h"
#include "base/check.h"

enum { SECTOR_SIZE = 512, READ_SIZE = 1024 * 1024 };

static int compute_digest(int fd, uint64_t size, const struct backup_context *context,
                          uint8_t ret[static SHA256_DIGEST_LENGTH], struct failure *failure) {
    _cleanup_(digest_freep) EVP_MD_CTX *digest = EVP_MD_CTX_new();
    _cleanup_(buffer_deinit) struct buffer data = BUFFER_NULL;
    int r = 0;

    check(digest && EVP_DigestInit(digest, EVP_sha256()) == 1);
    for (uint64_t at = 0; r == 0 && at < size; at += data.size) {
        backup_show_progress(context, "checking etcd's file", at, size);
        r = bolt_read(fd, at, MIN(size - at, READ_SIZE), &data, failure);
        check(EVP_DigestUpdate(digest, data.data, data.size) == 1);
    }
    check(EVP_DigestFinal(digest, ret, NULL) == 1);
    return r;
}

int etcd_file_append_digest(int fd, uint64_t size, const struct backup_context *context,
                            struct failure *failure) {
    uint8_t digest[SHA256_DIGEST_LENGTH];

    return compute_digest(fd, size, context, digest, failure)
               ?: bolt_write(fd, size, (struct bytes){digest, sizeof digest}, failure);
}

static int check_digest(int fd, uint64_t size, const struct backup_context *context,
                        struct failure *failure) {
    _cleanup_(buffer_deinit) struct buffer data = BUFFER_NULL;
    uint8_t found[SHA256_DIGEST_LENGTH];
    int r = compute_digest(fd, size, context, found, failure);

    if (r == 0)
        r = bolt_read(fd, size, sizeof found, &data, failure);
    if (r == 0 && memcmp(found, data.data, sizeof found) != 0)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "etcd's snapshot is damaged: its contents do not match the SHA-256 at "
                           "byte %" PRIu64 ".",
                           size);
    return r;
}

/* ---- the bucket "meta" ---- */

static int read_number(const struct bolt_item *item, uint64_t *ret, struct failure *failure) {
    uint64_t number = UINT64_MAX;

    if (item->value.size == sizeof number)
        memcpy(&number, item->value.data, sizeof number);
    if (be64toh(number) >= BACKUP_NUMBER_LIMIT)
        return bolt_damaged(failure, item->offset, "an index or term is invalid.");
    *ret = be64toh(number);
    return 0;
}

static int read_version(struct etcd_file *file, const struct bolt_item *item,
                        struct failure *failure) {
    memcpy(file->version, item->value.data, MIN(item->value.size, sizeof file->version - 1));
    if (strspn(file->version, "0123456789.") != item->value.size)
        return bolt_damaged(failure, item->offset, "the storage version is malformed.");
    return 0;
}

/* A compaction may have removed the change with the latest revision, so the compacted revision is
 * read too. */
static int read_compaction(struct etcd_file *file, const struct bolt_item *item,
                           struct failure *failure) {
    uint64_t revision = 0;
    bool deletes;
    int r = schema_read_revision(item->value, item->offset, &revision, &deletes, failure);

    file->compacted = MAX(file->compacted, revision);
    if (schema_is_named(item->key, "finishedCompactRev"))
        file->last_compaction = revision;
    return r;
}

static int read_meta_item(void *data, const struct bolt_item *item, struct failure *failure) {
    struct etcd_file *file = data;

    if (schema_is_named(item->key, "consistent_index"))
        return read_number(item, &file->applied_index, failure);
    if (schema_is_named(item->key, "term"))
        return read_number(item, &file->term, failure);
    if (schema_is_named(item->key, "storageVersion"))
        return read_version(file, item, failure);
    if (schema_is_named(item->key, "scheduledCompactRev") ||
        schema_is_named(item->key, "finishedCompactRev"))
        return read_compaction(file, item, failure);
    return 0;
}

/* ---- opening ---- */

struct survey {
    const struct etcd_file *file;
    bool has_keys, has_meta, has_corrupt_member;
};

static int read_alarm(void *data, const struct bolt_item *item, struct failure *failure) {
    _cleanup_(schema_free) Etcd__AlarmMember *alarm = NULL;
    struct survey *survey = data;
    int r =
        schema_decode(&etcd__alarm_member__descriptor, item->key, item->offset, &alarm, failure);

    if (r == 0 && alarm->alarm == ETCD__ALARM_TYPE__CORRUPT)
        survey->has_corrupt_member = true;
    return r;
}

static int note_bucket(void *data, const struct bolt_item *bucket, struct failure *failure) {
    struct survey *survey = data;

    survey->has_keys |= schema_is_named(bucket->key, "key");
    survey->has_meta |= schema_is_named(bucket->key, "meta");
    if (!schema_is_named(bucket->key, "alarm"))
        return 0;
    return bolt_walk_bucket(&survey->file->bolt, bucket, read_alarm, survey, failure);
}

static void warn_of_doubts(const struct survey *survey, const struct backup_context *context) {
    if (!survey->file->has_digest && !survey->file->is_restored)
        backup_warn(context,
                    "The file has no checksum, so it is a member's database and not a snapshot. It "
                    "ends at raft index %" PRIu64 ", and may lack the last writes if that member "
                    "was killed, was stopped before the writers, or was behind the others.",
                    survey->file->applied_index);
    if (survey->file->bolt.lost_meta)
        backup_warn(context, "One of the file's two meta pages is damaged, so its last transaction "
                             "may be missing.");
    if (survey->has_corrupt_member)
        backup_warn(context, "etcd had the alarm CORRUPT: the data of its members differed.");
}

static int find_appendix(struct etcd_file *file, uint64_t size, struct failure *failure) {
    const uint64_t end = file->bolt.pages * file->bolt.page_size;
    _cleanup_(buffer_deinit) struct buffer magic = BUFFER_NULL;
    int r;

    if (!file->has_digest || end == size)
        return 0;
    r = bolt_read(file->bolt.fd, end, BACKUP_MAGIC_SIZE, &magic, failure);
    if (r == 0 && memcmp(magic.data, BACKUP_MAGIC, BACKUP_MAGIC_SIZE) == 0)
        file->appendix = end;
    return r;
}

static int read_file(struct etcd_file *file, int fd, enum digest_policy policy,
                     const struct backup_context *context, struct failure *failure) {
    const uint64_t size = file->size - (file->has_digest ? SHA256_DIGEST_LENGTH : 0);
    struct survey survey = {.file = file};
    int r = 0;

    if (size % SECTOR_SIZE != 0)
        return bolt_damaged(failure, size, "it ends within a page.");
    if (file->has_digest && policy != DIGEST_IGNORED)
        r = check_digest(fd, size, context, failure);
    if (r == 0)
        r = bolt_open(&file->bolt, fd, size, failure) ?: find_appendix(file, size, failure);
    /* The checksums of a raftkv backup are always checked. */
    if (r == 0 && file->appendix && policy == DIGEST_IGNORED)
        r = check_digest(fd, size, context, failure);
    if (r == 0)
        r = bolt_walk_buckets(&file->bolt, note_bucket, &survey, failure);
    if (r != 0)
        return r;
    if (!survey.has_keys || !survey.has_meta)
        return failure_set(
            failure, ERROR_INVALID_ARGUMENT,
            "This bbolt file is not etcd's: it lacks the bucket \"key\" or \"meta\".");
    if (!file->has_digest && policy == DIGEST_REQUIRED)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The file has no checksum. If it is from the data directory of a "
                           "stopped member, use --skip-hash-check.");
    r = bolt_walk(&file->bolt, "meta", read_meta_item, file, failure);
    if (r == 0)
        warn_of_doubts(&survey, context);
    return r;
}

int etcd_file_open(struct etcd_file *ret, int fd, enum digest_policy policy,
                   const struct backup_context *context, struct failure *failure) {
    struct etcd_file file = {.is_restored = policy == DIGEST_REMOVED};
    struct stat found;
    int r;

    /* etcd holds an exclusive lock. It cannot run on a file system without locks. */
    if (flock(fd, LOCK_SH | LOCK_NB) < 0 && errno == EWOULDBLOCK)
        return failure_set(failure, ERROR_BUSY,
                           "etcd is running on this file. Stop it first, or take a snapshot with "
                           "\"etcdctl snapshot save\".");
    if (fstat(fd, &found) < 0) {
        r = -errno;
        failure_set(failure, ERROR_INTERNAL, "Cannot read etcd's file: %s.", strerror(-r));
        return r;
    }
    file.size = (uint64_t)found.st_size;
    file.has_digest = file.size % SECTOR_SIZE == SHA256_DIGEST_LENGTH;
    r = read_file(&file, fd, policy, context, failure);
    if (r == 0)
        *ret = file;
    return r;
}
