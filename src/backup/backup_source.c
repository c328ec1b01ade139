/*
 * Converting every other source into a backup costs a copy of the data. In return, all sources pass
 * the same validation, and a failure leaves nothing behind.
 *
 * To restore from etcd, backup/etcd takes the latest version of each key from etcd's database file,
 * and applies nothing from etcd's write-ahead log. It holds a shared lock on the file, which it
 * cannot get while etcd runs.
 */
#include "backup/backup_source.h"

#include <errno.h>
#include <fcntl.h>
#include <stdcountof.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>
#include <sys/statvfs.h>
#include <inttypes.h>

#include "backup/etcd/appendix.h"
#include "base/file.h"
#include "base/temporary.h"

enum { HEAD_SIZE = 64, COPY_SIZE = 64 * 1024 };

static int fail_errno(int r, struct failure *failure) {
    failure_set(failure, ERROR_INTERNAL, "%s", strerror(-r));
    return r;
}

/* The start of a backup's magic number is enough, because the first read from a pipe may be
 * short. */
bool backup_source_matches(struct bytes head) {
    return bolt_matches(head) || archive_file_matches(head) ||
           memcmp(head.data, BACKUP_MAGIC, MIN(head.size, (size_t)BACKUP_MAGIC_SIZE)) == 0;
}

static int fill(int fd, struct buffer *buffer, size_t size, struct failure *failure) {
    int r = fd_read(fd, buffer, size);

    return r < 0 ? fail_errno(r, failure) : 0;
}

static void replace_file(struct backup_source *source, int fd) {
    if (source->owns_fd)
        close(source->keys.fd);
    source->keys.fd = fd;
    source->owns_fd = true;
}

/* A pipe may never end, and a node may share the disk. */
static uint64_t room_for_copy(int fd) {
    struct statvfs disk;

    return fstatvfs(fd, &disk) < 0 || disk.f_blocks == 0
               ? UINT64_MAX
               : (uint64_t)disk.f_bavail * disk.f_frsize / 2;
}

static int copy_to_temporary_file(struct backup_source *source, struct failure *failure) {
    const char *directory = source->context.temporary;
    _cleanup_(buffer_deinit) struct buffer data = BUFFER_NULL;
    int fd = temporary_open(directory, failure), r = 0;
    uint64_t copied = 0, room;

    if (fd < 0)
        return fd;
    room = room_for_copy(fd);
    buffer_append(&data, source->head.data, source->head.size);
    while (r == 0 && data.size > 0) {
        r = temporary_write(fd, directory, buffer_bytes(&data), failure);
        copied += data.size;
        backup_show_progress(&source->context, "copying the input", copied, 0);
        data.size = 0;
        if (r == 0 && copied > room)
            r = failure_set(
                failure, ERROR_TOO_LARGE,
                "Input from a pipe may take half of the free space in %.200s, which is %" PRIu64
                " MiB. Give a file instead, or set $TMPDIR to a larger disk.",
                directory, room >> 20);
        if (r == 0)
            r = fill(source->keys.fd, &data, COPY_SIZE, failure);
    }
    replace_file(source, fd);
    return r;
}

/* Whether the source is a regular file, and nothing but `head` has been read from it. */
static bool is_whole_file(const struct backup_source *source) {
    struct stat found;

    return fstat(source->keys.fd, &found) == 0 && S_ISREG(found.st_mode) &&
           lseek(source->keys.fd, 0, SEEK_CUR) == (off_t)source->head.size;
}

int backup_source_convert(struct backup_source *source, struct failure *failure) {
    int output = temporary_open(source->context.temporary, failure), r;

    if (output < 0)
        return output;
    backup_summary_deinit(&source->keys.summary);
    r = etcd_file_convert(&source->etcd, output, &source->context, &source->etcd_contents, failure);
    replace_file(source, output);
    return r;
}

/* Verifies a node's snapshot without writing the backup, which might not fit anywhere. */
static int verify_in_place(struct backup_source *source, struct failure *failure) {
    struct backup_summary *summary = &source->keys.summary;
    int r = etcd_file_convert(&source->etcd, -1, &source->context, &source->etcd_contents, failure);

    summary->records = source->etcd_contents.keys;
    summary->bytes = source->etcd_contents.bytes;
    summary->size = source->etcd.size;
    source->is_verified = r == 0;
    return r;
}

static int open_etcd_file(struct backup_source *source, const struct backup_source_options *options,
                          struct failure *failure) {
    struct etcd_file *file = &source->etcd;
    struct stat found;
    int r;

    if (options->only_reads && fstat(source->keys.fd, &found) == 0)
        source->context.temporary =
            temporary_directory_or_memory(source->context.temporary, (uint64_t)found.st_size);
    r = is_whole_file(source) ? 0 : copy_to_temporary_file(source, failure);
    if (r == 0)
        r = etcd_file_open(file, source->keys.fd, options->etcd_digest, &source->context, failure);
    source->kind = file->appendix ? BACKUP_SOURCE_BACKUP : BACKUP_SOURCE_ETCD;
    if (r == 0 && file->appendix)
        r = etcd_appendix_read_header(file, &source->keys.summary.header, failure);
    if (r != 0 || options->keep_etcd_file)
        return r;
    return file->appendix && options->only_verify ? verify_in_place(source, failure)
                                                  : backup_source_convert(source, failure);
}

static int open_archive(struct backup_source *source, const char *path,
                        const struct backup_source_options *options, struct failure *failure) {
    int output;

    source->kind = BACKUP_SOURCE_ARCHIVE;
    if (options->only_verify)
        return 0;
    output = temporary_open(source->context.temporary, failure);
    if (output < 0)
        return output;
    replace_file(source, output);
    if (options->end_of != 0)
        return archive_replay_end(path, options->end_of, output, &source->context, &source->point,
                                  failure);
    return archive_replay(path, options->until, output, &source->context, &source->point, failure);
}

static int refuse_unknown(struct bytes head, struct failure *failure) {
    const char *reason = "found other data";

    if (head.size == 0)
        reason = "the file is empty";
    else if (head.size >= 2 && memcmp(head.data, "\x1f\x8b", 2) == 0)
        reason = "the file is compressed with gzip; decompress it first";
    return failure_set(failure, ERROR_INVALID_ARGUMENT,
                       "Expected a raftkv backup or a snapshot of etcd at byte 0, but %s.", reason);
}

static int refuse_etcd_directory(int fd, const char *path, struct failure *failure) {
    static const char *const files[] = {"member/snap/db", "snap/db"};

    for (size_t i = 0; i < countof(files); i++)
        if (faccessat(fd, files[i], F_OK, 0) == 0)
            return failure_set(failure, ERROR_INVALID_ARGUMENT,
                               "This is a data directory of etcd. Use a snapshot, or the file "
                               "%.300s/%s of a stopped member.",
                               path, files[i]);
    return 0;
}

static int prepare(struct backup_source *source, const struct backup_source_options *options,
                   struct failure *failure) {
    int r = fill(source->keys.fd, &source->head, HEAD_SIZE, failure);

    if (r != 0)
        return r;
    if (archive_file_matches(buffer_bytes(&source->head)))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "This is only one file of an archive. Name its directory instead.");
    if (!point_is_empty(options->until))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "A backup holds only one point in time. A revision or a time needs the "
                           "directory of an archive.");
    if (source->head.size == 0 || !backup_source_matches(buffer_bytes(&source->head)))
        return refuse_unknown(buffer_bytes(&source->head), failure);
    if (bolt_matches(buffer_bytes(&source->head)))
        return open_etcd_file(source, options, failure);
    if (is_whole_file(source))
        return 0;
    if (!options->only_verify)
        return copy_to_temporary_file(source, failure);
    source->keys.head = buffer_bytes(&source->head);
    return 0;
}

static void init(struct backup_source *source, int fd, const struct backup_context *context) {
    *source = (struct backup_source){.keys.fd = fd, .context = *context};
    source->keys.context = &source->context;
    if (!context->temporary)
        source->context.temporary = temporary_directory();
}

int backup_source_open_fd(struct backup_source *source, int fd, struct bytes head,
                          const struct backup_source_options *options, struct failure *failure) {
    init(source, fd, &options->context);
    buffer_append(&source->head, head.data, head.size);
    return prepare(source, options, failure);
}

int backup_source_open(struct backup_source *source, const char *path,
                       const struct backup_source_options *options, struct failure *failure) {
    init(source, STDIN_FILENO, &options->context);
    if (strcmp(path, "-") != 0) {
        int fd = open(path, O_RDONLY | O_CLOEXEC);
        struct stat found;

        if (fd < 0)
            return fail_errno(-errno, failure);
        replace_file(source, fd);
        if (fstat(fd, &found) == 0 && S_ISDIR(found.st_mode))
            return refuse_etcd_directory(fd, path, failure)
                       ?: open_archive(source, path, options, failure);
    }
    return prepare(source, options, failure);
}

void backup_source_close(struct backup_source *source) {
    backup_keys_deinit(&source->keys);
    buffer_deinit(&source->head);
    if (source->owns_fd)
        close(source->keys.fd);
    source->owns_fd = false;
}

void backup_source_warn_if_stale(const struct backup_source *source,
                                 const struct backup_header *header) {
    if (header->stale)
        backup_warn(&source->context,
                    "No leader confirmed this backup, so it may lack acknowledged writes.");
}
