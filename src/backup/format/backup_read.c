/* Reading a backup. Nothing in it is believed before it was checked; memory is bounded by the
 * limits on a chunk. */
#include "backup/format/backup_read.h"

#include <endian.h>
#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "backup/format/snapshot_codec.h"
#include "base/crc32c.h"

static const struct unpack_limits header_limits = {
    .size = BACKUP_HEADER_SIZE_MAX,
    .repeated = CLUSTER_IDS_MAX,
    .fields = 64,
    .depth = 3,
};

static int damaged(struct backup_file *file, uint64_t offset, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* What the format says ends the sentence "The backup is damaged at byte N: ". */
static int damaged(struct backup_file *file, uint64_t offset, const char *format, ...) {
    char reason[256];
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(reason, sizeof reason, format, arguments);
    va_end(arguments);
    return failure_set(file->failure, ERROR_INVALID_ARGUMENT,
                       "The backup is damaged at byte %" PRIu64 ": %s", offset, reason);
}

/* Reads up to `size` bytes; fewer only at the end of the file. */
static int read_some(struct backup_file *file, void *data, size_t size, size_t *ret) {
    size_t done = MIN(size, file->head.size);

    if (done > 0) {
        memcpy(data, file->head.data, done);
        file->head = (struct bytes){file->head.data + done, file->head.size - done};
    }
    while (done < size) {
        ssize_t n = read(file->fd, (uint8_t *)data + done, size - done);

        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0) {
            int error = -errno;

            failure_set(file->failure, ERROR_INTERNAL,
                        "Can't read the backup at byte %" PRIu64 ": %s.", file->offset + done,
                        strerror(-error));
            return error;
        }
        if (n == 0)
            break;
        done += (size_t)n;
    }
    file->offset += done;
    *ret = done;
    return 0;
}

/* Reads exactly so many bytes, into the checksum too. */
static int read_all(struct backup_file *file, void *data, size_t size) {
    size_t got = 0;
    int r = read_some(file, data, size, &got);

    if (r != 0)
        return r;
    if (got < size)
        return damaged(file, file->offset, "unexpected end of file.");
    file->checksum = crc32c(file->checksum, data, size);
    return 0;
}

static int read_number32(struct backup_file *file, uint32_t *ret) {
    uint32_t number;
    int r = read_all(file, &number, sizeof number);

    if (r == 0)
        *ret = le32toh(number);
    return r;
}

static int read_data(struct backup_file *file, size_t size) {
    file->data.size = 0;
    buffer_reserve(&file->data, size);
    file->data.size = size;
    return read_all(file, file->data.data, size);
}

static int bad_header(struct failure *failure, const char *reason) {
    failure_set(failure, ERROR_INVALID_ARGUMENT, "%s", reason);
    return -EBADMSG;
}

/* Invalid settings count as unknown, because the data can be restored without them. */
static struct backup_settings decode_settings(const Raftkv__V1__BackupHeader *message) {
    struct backup_settings settings = {.is_known = true,
                                       .lifetime_ms = message->certificate_lifetime_ms,
                                       .etcd_port = message->etcd_port,
                                       .metrics_port = message->metrics_port};

    if (message->authority.len != sizeof settings.authority ||
        MAX(settings.etcd_port, settings.metrics_port) > UINT16_MAX)
        return (struct backup_settings){0};
    memcpy(settings.authority, message->authority.data, sizeof settings.authority);
    return settings;
}

int backup_header_decode(struct backup_header *ret, const void *data, size_t size,
                         struct failure *failure) {
    struct backup_header header = {0};
    const Raftkv__V1__BackupHeader *message;
    ProtobufCMessage *base;
    const char *reason;
    int r;

    r = unpack(&raftkv__v1__backup_header__descriptor, data, size, &header_limits, &base, &reason);
    if (r < 0)
        return bad_header(failure, reason);
    message = (const Raftkv__V1__BackupHeader *)base;
    if (!message->snapshot)
        r = bad_header(failure, "the snapshot header is missing.");
    else if (message->snapshot->index >= BACKUP_NUMBER_LIMIT ||
             message->snapshot->term >= BACKUP_NUMBER_LIMIT)
        r = bad_header(failure, "the index or term is too high; both must be below 2^61.");
    else if (strlen(message->version) > BACKUP_VERSION_MAX)
        r = bad_header(failure, "the version string is too long.");
    else if (message->taken > BACKUP_TAKEN_MAX)
        r = bad_header(failure, "the time in the header is after the year 9999.");
    else
        r = snapshot_header_from_message(&header.snapshot, message->snapshot, failure);
    if (r == 0) {
        header.cluster_id = message->cluster_id;
        header.taken = message->taken;
        header.last_write = message->last_write <= BACKUP_TAKEN_MAX ? message->last_write : 0;
        header.stale = message->stale;
        cluster_ids_add_all(&header.replaces, message->replaced_clusters,
                            message->n_replaced_clusters);
        header.settings = decode_settings(message);
        if (strlen(message->settings) < sizeof header.shared_settings)
            strcpy(header.shared_settings, message->settings);
        snprintf(header.version, sizeof header.version, "%s", message->version);
        *ret = header;
    }
    protobuf_c_message_free_unpacked(base, NULL);
    return r;
}

/* Magic, format and size. */
static int read_start(struct backup_file *file, uint32_t *ret_size) {
    uint8_t magic[BACKUP_MAGIC_SIZE];
    uint32_t format;
    size_t got = 0;
    int r;

    r = read_some(file, magic, sizeof magic, &got);
    if (r != 0)
        return r;
    if (got < sizeof magic || memcmp(magic, BACKUP_MAGIC, sizeof magic) != 0)
        return failure_set(file->failure, ERROR_INVALID_ARGUMENT,
                           "This is not a raftkv backup: expected " BACKUP_MAGIC " at byte 0.");
    file->checksum = crc32c(0, magic, sizeof magic);
    r = read_number32(file, &format);
    if (r != 0)
        return r;
    if (format < BACKUP_FORMAT || format > BACKUP_FORMAT_MAX)
        return failure_set(file->failure, ERROR_INVALID_ARGUMENT,
                           "The format field at byte %d of the backup is %" PRIu32
                           ", but this raftkv reads only formats up to %d.",
                           BACKUP_MAGIC_SIZE, format, BACKUP_FORMAT_MAX);
    r = read_number32(file, ret_size);
    if (r == 0 && *ret_size > BACKUP_HEADER_SIZE_MAX)
        return damaged(file, BACKUP_MAGIC_SIZE + 4,
                       "a header of %" PRIu32 " bytes; at most %d are allowed.", *ret_size,
                       BACKUP_HEADER_SIZE_MAX);
    return r;
}

static int read_header(struct backup_file *file, struct backup_header *ret) {
    uint32_t size = 0, checksum, expected;
    struct failure why;
    int r;

    r = read_start(file, &size);
    if (r == 0)
        r = read_data(file, size);
    if (r != 0)
        return r;
    expected = file->checksum;
    r = read_number32(file, &checksum);
    if (r != 0)
        return r;
    if (checksum != expected)
        return damaged(file, 0, "the checksum of the header, at byte %" PRIu64 ", is wrong.",
                       file->offset - sizeof checksum);
    if (backup_header_decode(ret, file->data.data, file->data.size, &why) < 0)
        return damaged(file, BACKUP_START_SIZE, "%s", why.message);
    return 0;
}

static int read_chunk(struct backup_file *file, uint32_t size, struct snapshot_chunk *ret) {
    uint64_t offset = file->offset;
    struct snapshot_chunk chunk;
    struct failure why;
    int r;

    if (size > SNAPSHOT_CHUNK_SIZE_MAX)
        return damaged(file, offset - sizeof size,
                       "a chunk of %" PRIu32 " bytes; at most %d are allowed.", size,
                       SNAPSHOT_CHUNK_SIZE_MAX);
    r = read_data(file, size);
    if (r != 0)
        return r;
    if (snapshot_reader_decode(&file->reader, file->data.data, size, &chunk, &why) < 0)
        return damaged(file, offset, "%s", why.message);
    snapshot_reader_accept(&file->reader, &chunk);
    if (file->reader.history.from != 0) {
        snapshot_chunk_deinit(&chunk);
        return damaged(file, offset, "the chunk has a history, which a backup cannot contain.");
    }
    *ret = chunk;
    return 0;
}

/* A file from etcdctl ends with zeros up to a multiple of 512 bytes, and a SHA-256. That is not
 * checked, because the backup's own checksums cover all data. */
static int read_padding(struct backup_file *file) {
    enum { PADDED_TO = 512, DIGEST_SIZE = 32 };
    static const uint8_t zeros[PADDED_TO];
    const uint64_t offset = file->offset;
    const size_t padding = -offset % PADDED_TO;
    uint8_t rest[PADDED_TO + DIGEST_SIZE];
    size_t got = 0;
    int r = read_some(file, rest, sizeof rest, &got);

    if (r == 0 && got > 0 && (got != padding + DIGEST_SIZE || memcmp(rest, zeros, padding) != 0))
        return damaged(file, offset, "there is extra data after the trailer.");
    return r;
}

static int read_trailer(struct backup_file *file) {
    const struct snapshot_reader *reader = &file->reader;
    uint64_t offset = file->offset, numbers[3];
    uint32_t checksum, expected;
    int r;

    _Static_assert(sizeof numbers == BACKUP_TRAILER_SIZE, "the numbers of the trailer");
    if (!reader->complete)
        return damaged(file, offset - 4, "the last chunk is missing.");
    r = read_all(file, numbers, sizeof numbers);
    if (r != 0)
        return r;
    expected = file->checksum;
    if (le64toh(numbers[0]) != reader->chunks ||
        le64toh(numbers[1]) != reader->records + reader->shared_records ||
        le64toh(numbers[2]) != reader->bytes + reader->shared_bytes)
        return damaged(file, offset, "the totals in the trailer do not match the contents.");
    r = read_number32(file, &checksum);
    if (r != 0)
        return r;
    if (checksum != expected)
        return damaged(file, file->offset - sizeof checksum,
                       "the checksum of the whole file is wrong.");
    return read_padding(file);
}

int backup_file_begin(struct backup_file *file, struct backup_header *ret, struct failure *failure) {
    int r;

    file->failure = failure;
    r = read_header(file, ret);
    if (r == 0)
        snapshot_reader_init(&file->reader, ret->snapshot.index);
    return r;
}

int backup_file_next(struct backup_file *file, struct snapshot_chunk *ret, struct failure *failure) {
    uint32_t size = 0;
    int r;

    file->failure = failure;
    r = read_number32(file, &size);
    if (r != 0)
        return r;
    return size > 0 ? read_chunk(file, size, ret) : read_trailer(file) ?: ERROR_NOT_FOUND;
}

void backup_file_count(const struct backup_file *file, struct backup_summary *summary) {
    summary->chunks = file->reader.chunks;
    summary->records = file->reader.records;
    summary->bytes = file->reader.bytes;
    summary->size = file->offset;
}

void backup_file_deinit(struct backup_file *file) {
    snapshot_reader_deinit(&file->reader);
    buffer_deinit(&file->data);
    *file = (struct backup_file){0};
}

static int visit_chunks(struct backup_file *file, const struct backup_visitor *visitor,
                        backup_progress progress, void *data, struct failure *failure) {
    for (;;) {
        _cleanup_(snapshot_chunk_deinit) struct snapshot_chunk chunk = {0};
        int r = backup_file_next(file, &chunk, failure);

        if (r != 0)
            return r == ERROR_NOT_FOUND ? 0 : r;
        if (visitor && visitor->decoded)
            r = visitor->decoded(visitor->data, &chunk, failure);
        snapshot_chunk_deinit(&chunk);
        if (r == 0 && visitor && visitor->chunk)
            r = visitor->chunk(visitor->data, file->data.data, file->data.size, failure);
        if (r != 0)
            return r;
        if (progress)
            progress(data, file->offset);
    }
}

int backup_read(int fd, const struct backup_visitor *visitor, backup_progress progress, void *data,
                struct backup_summary *ret, struct failure *failure) {
    _cleanup_(backup_file_deinit) struct backup_file file = {.fd = fd};
    struct backup_summary summary = {0};
    int r = backup_file_begin(&file, &summary.header, failure);

    if (r == 0 && visitor && visitor->header)
        r = visitor->header(visitor->data, &summary.header, failure);
    if (r == 0)
        r = visit_chunks(&file, visitor, progress, data, failure);
    if (r != 0) {
        backup_summary_deinit(&summary);
        return r;
    }
    backup_file_count(&file, &summary);
    *ret = summary;
    return 0;
}

int backup_check(int fd, backup_progress progress, void *data, struct backup_summary *ret,
                 struct failure *failure) {
    return backup_read(fd, NULL, progress, data, ret, failure);
}
