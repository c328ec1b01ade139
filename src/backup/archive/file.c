#include "backup/archive/file.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "backup/archive/read.h"
#include "backup/format/backup.h"
#include "backup/format/shared_name.h"
#include "backup/format/stored_lease.h"
#include "base/cleanup.h"
#include "base/crc32c.h"

#define MAGIC "RAFTKVAR"
enum {
    MAGIC_SIZE = 8,
    IO_SIZE = 256 * 1024,
    ID_END = 1 + sizeof(uint64_t), /* where the ID ends in the name of a shared record */
};

struct header {
    char magic[MAGIC_SIZE];
    uint32_t format, kind;
    uint64_t timeline, cluster_id, revision, time;
};
_Static_assert(sizeof(struct header) == 48, "the header has no padding");

static struct header header_of(const struct archive_file *file) {
    struct header header = {
        .format = htole32(ARCHIVE_FORMAT),
        .kind = htole32(file->kind),
        .timeline = htole64(file->timeline),
        .cluster_id = htole64(file->cluster_id),
        .revision = htole64(file->after.revision),
        .time = htole64(file->after.time),
    };

    memcpy(header.magic, MAGIC, MAGIC_SIZE);
    return header;
}

bool archive_file_matches(struct bytes head) {
    return head.size >= MAGIC_SIZE && memcmp(head.data, MAGIC, MAGIC_SIZE) == 0;
}

static struct archive_position trailer_of(struct archive_position through) {
    return (struct archive_position){htole64(through.revision), htole64(through.time)};
}

/* ---- changes ---- */

static const char *record_fault(const Raftkv__V1__Change *change) {
    const size_t size = change->key.len;
    Raftkv__V1__StoredLease lease;

    if (size < ID_END || size > SHARED_NAME_MAX || change->value.len > SHARED_DATA_MAX)
        return "a shared record has an invalid size.";
    switch (change->key.data[0]) {
    case SHARED_LEASE:
        return lease_decode((struct bytes){change->key.data, size},
                            (struct bytes){change->value.data, change->value.len}, &lease)
                   ? NULL
                   : "a lease is invalid.";
    case SHARED_ACCESS:
    case SHARED_OPEN:
        return size == ID_END ? NULL : "a shared record has an invalid name.";
    case SHARED_ROLE:
    case SHARED_USER:
        return NULL;
    default:
        return "a shared record is of an unknown kind.";
    }
}

const char *change_fault(const Raftkv__V1__Change *change) {
    bool has_key = change->key.len > 0 && change->key.len <= KEY_SIZE_MAX;

    if (change->base.n_unknown_fields > 0)
        return "a change has a field that this version of raftkv does not know.";
    if (change->revision >= BACKUP_NUMBER_LIMIT || change->time > BACKUP_TAKEN_MAX)
        return "the revision or time of a change is too high.";
    if (change->value.len > VALUE_SIZE_MAX || change->range_end.len > KEY_SIZE_MAX + 1)
        return "a change is too large.";
    switch (change->kind) {
    case RAFTKV__V1__CHANGE_KIND__CHANGE_KIND_PUT:
        if (change->create_revision == 0 || change->create_revision > change->revision ||
            change->version == 0 || change->version > INT64_MAX)
            return "a put has an invalid revision or version.";
        return has_key ? NULL : "a key is empty or too large.";
    case RAFTKV__V1__CHANGE_KIND__CHANGE_KIND_DELETE:
        return has_key ? NULL : "a key is empty or too large.";
    case RAFTKV__V1__CHANGE_KIND__CHANGE_KIND_DELETE_RANGE:
        return change->key.len <= KEY_SIZE_MAX + 1 ? NULL : "the start of a range is too large.";
    case RAFTKV__V1__CHANGE_KIND__CHANGE_KIND_SET_RECORD:
    case RAFTKV__V1__CHANGE_KIND__CHANGE_KIND_REMOVE_RECORD:
        return record_fault(change);
    default:
        return "a change is of a kind that this version of raftkv does not know.";
    }
}

/* ---- writing ---- */

static int check_output(const struct file_output *output, int r, struct failure *failure) {
    return r < 0 ? archive_fail(output->archive, "write to", NULL, -r, failure) : 0;
}

static void append(struct file_output *output, const void *data, size_t size) {
    buffer_append(&output->pending, data, size);
}

static void append_number(struct file_output *output, uint32_t number) {
    number = htole32(number);
    append(output, &number, sizeof number);
}

static int flush(struct file_output *output, struct failure *failure) {
    struct buffer *pending = &output->pending;
    int r = fd_write(output->temporary.fd, buffer_bytes(pending));

    output->checksum = crc32c(output->checksum, pending->data, pending->size);
    pending->size = 0;
    return check_output(output, r, failure);
}

int file_output_begin(struct file_output *output, const struct archive *archive,
                      const struct archive_file *file, struct failure *failure) {
    _cleanup_free_ char *prefix = xasprintf("%s/" ARCHIVE_INCOMPLETE, archive->path);
    const struct header header = header_of(file);

    *output = (struct file_output){.archive = archive, .file = *file};
    append(output, &header, sizeof header);
    return check_output(output, new_file_open(&output->temporary, prefix), failure);
}

int file_output_add(struct file_output *output, struct bytes record, struct failure *failure) {
    append_number(output, (uint32_t)record.size);
    append(output, record.data, record.size);
    return output->pending.size < IO_SIZE ? 0 : flush(output, failure);
}

int file_output_finish(struct file_output *output, struct archive_position through,
                       struct failure *failure) {
    const struct archive_position trailer = trailer_of(through);
    struct archive_name name;
    int r;

    output->file.through = through;
    name = archive_name_of(&output->file);
    append_number(output, 0);
    append(output, &trailer, sizeof trailer);
    append_number(output, crc32c(output->checksum, output->pending.data, output->pending.size));
    r = flush(output, failure);
    if (r != 0)
        return r;
    r = new_file_commit(&output->temporary, output->archive->fd, name.text);
    new_file_close(&output->temporary);
    return check_output(output, r, failure);
}

void file_output_discard(struct file_output *output) {
    new_file_close(&output->temporary);
    buffer_deinit(&output->pending);
    *output = (struct file_output){0};
}

/* ---- reading ---- */

int file_damaged(struct archive_file *file, struct failure *failure, const char *format, ...) {
    char reason[256];
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(reason, sizeof reason, format, arguments);
    va_end(arguments);
    file->health = ARCHIVE_DAMAGED;
    return failure_set(failure, ERROR_INVALID_ARGUMENT, "The file %s is damaged: %s",
                       archive_name_of(file).text, reason);
}

static int fail_input(const struct archive *archive, struct archive_file *file,
                      struct failure *failure) {
    int error = errno;

    if (error == ENOENT || error == ESTALE || error == EIO)
        file->health = ARCHIVE_DAMAGED;
    return archive_fail(archive, "read", archive_name_of(file).text, error, failure);
}

int file_open(const struct archive *archive, struct archive_file *file, int *ret,
              struct failure *failure) {
    /* Without O_NONBLOCK, opening a FIFO would wait. */
    _cleanup_close_ int fd =
        openat(archive->fd, archive_name_of(file).text, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    struct stat found;

    if (fd < 0 || fstat(fd, &found) < 0)
        return fail_input(archive, file, failure);
    if (!S_ISREG(found.st_mode))
        return file_damaged(file, failure, "it is not a regular file.");
    file->size = (uint64_t)found.st_size;
    *ret = fd;
    fd = -1; /* NOLINT(clang-analyzer-deadcode.DeadStores): the cleanup reads it */
    return 0;
}

struct input {
    const struct archive *archive;
    struct archive_file *file;
    int fd;
    struct buffer buffer;
    size_t taken;      /* the bytes of the buffer that were consumed */
    uint64_t offset;   /* the buffer's offset in the file */
    uint32_t checksum; /* the checksum of the file up to `offset` */
    struct failure *failure;
};

static void drop_taken(struct input *input) {
    if (input->taken == 0)
        return;
    input->checksum = crc32c(input->checksum, input->buffer.data, input->taken);
    input->offset += input->taken;
    buffer_consume(&input->buffer, input->taken);
    input->taken = 0;
}

static int fill(struct input *input, size_t size) {
    struct buffer *buffer = &input->buffer;

    drop_taken(input);
    while (buffer->size < size) {
        size_t wanted = MAX(size - buffer->size, MIN(input->file->size, (uint64_t)IO_SIZE));
        ssize_t n = TEMP_FAILURE_RETRY(read(input->fd, buffer_reserve(buffer, wanted), wanted));

        if (n < 0)
            return fail_input(input->archive, input->file, input->failure);
        if (n == 0)
            return file_damaged(input->file, input->failure,
                                "it ends unexpectedly at byte %" PRIu64 ".",
                                input->offset + buffer->size);
        buffer->size += (size_t)n;
    }
    return 0;
}

/* The bytes are valid until the next call. */
static int take(struct input *input, size_t size, struct bytes *ret) {
    int r = input->buffer.size - input->taken < size ? fill(input, size) : 0;

    if (r != 0)
        return r;
    *ret = (struct bytes){input->buffer.data + input->taken, size};
    input->taken += size;
    return 0;
}

static int take_copy(struct input *input, void *ret, size_t size) {
    struct bytes bytes;
    int r = take(input, size, &bytes);

    if (r == 0)
        memcpy(ret, bytes.data, size);
    return r;
}

static int read_header(struct input *input) {
    const struct header expected = header_of(input->file);
    struct header header;
    int r = take_copy(input, &header, sizeof header);

    if (r != 0)
        return r;
    if (memcmp(header.magic, MAGIC, MAGIC_SIZE) != 0)
        return file_damaged(input->file, input->failure, "it does not start with " MAGIC ".");
    if (le32toh(header.format) > ARCHIVE_FORMAT) {
        input->file->health = ARCHIVE_DAMAGED; /* so that the replay tries another route */
        return failure_set(input->failure, ERROR_INVALID_ARGUMENT,
                           "The file %s has format %" PRIu32 ", which needs a newer version of "
                           "raftkv; this one reads only format %d.",
                           archive_name_of(input->file).text, le32toh(header.format),
                           ARCHIVE_FORMAT);
    }
    if (memcmp(&header, &expected, sizeof header) != 0)
        return file_damaged(input->file, input->failure, "its header does not match its name.");
    return 0;
}

static int read_trailer(struct input *input) {
    struct archive_position through;
    uint32_t checksum, expected;
    int r = take_copy(input, &through, sizeof through);

    if (r != 0)
        return r;
    drop_taken(input);
    expected = input->checksum;
    r = take_copy(input, &checksum, sizeof checksum);
    if (r != 0)
        return r;
    if (le32toh(checksum) != expected)
        return file_damaged(input->file, input->failure, "its checksum is wrong.");
    if (archive_position_compare(through, trailer_of(input->file->through)) != 0)
        return file_damaged(input->file, input->failure, "its trailer does not match its name.");
    if (input->offset + input->taken != input->file->size)
        return file_damaged(input->file, input->failure, "there is extra data after the trailer.");
    return 0;
}

static int read_records(struct input *input, file_visit visit, void *data) {
    for (;;) {
        struct bytes record;
        uint32_t size;
        int r = take_copy(input, &size, sizeof size);

        if (r != 0 || size == 0)
            return r;
        size = le32toh(size);
        if (size > ARCHIVE_RECORD_MAX)
            return file_damaged(input->file, input->failure,
                                "the record at byte %" PRIu64 " is too large.",
                                input->offset + input->taken - sizeof size);
        r = take(input, size, &record) ?: visit(data, record, input->failure);
        if (r != 0)
            return r;
    }
}

int file_read(const struct archive *archive, struct archive_file *file, file_visit visit,
              void *data, struct failure *failure) {
    struct input input = {.archive = archive, .file = file, .failure = failure};
    int r;

    if (file->is_idle)
        return 0;
    r = file_open(archive, file, &input.fd, failure);
    if (r != 0)
        return r;
    r = read_header(&input) ?: read_records(&input, visit, data) ?: read_trailer(&input);
    close(input.fd);
    buffer_deinit(&input.buffer);
    return r;
}

bool archive_has_trailer(const struct archive *archive, struct archive_file file) {
    const size_t distance = sizeof(struct archive_position) + sizeof(uint32_t);
    struct archive_position through;
    struct failure ignored;
    _cleanup_close_ int fd = -1;

    return file_open(archive, &file, &fd, &ignored) == 0 && file.size >= distance &&
           pread(fd, &through, sizeof through, (off_t)(file.size - distance)) == sizeof through &&
           archive_position_compare(through, trailer_of(file.through)) == 0;
}
