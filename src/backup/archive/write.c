#include "backup/archive/write.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/param.h>
#include <unistd.h>

#include "backup/archive/file.h"
#include "backup/format/backup.h"
#include "base/cleanup.h"

struct archive_writer {
    const struct archive *archive;
    struct archive_file next;     /* without its `through` */
    struct archive_position last; /* of the last added change, or else next.after */
    struct file_output output;    /* open from the first change on */
    struct buffer record;
};

struct archive_writer *archive_writer_new(const struct archive *archive, uint64_t cluster_id,
                                          uint64_t timeline, struct archive_position after) {
    struct archive_writer *writer = xmalloc(sizeof *writer);

    *writer = (struct archive_writer){
        .archive = archive,
        .next = {.kind = ARCHIVE_CHANGES,
                 .cluster_id = cluster_id,
                 .timeline = timeline,
                 .after = after},
        .last = after,
    };
    return writer;
}

struct archive_writer *archive_writer_free(struct archive_writer *writer) {
    if (!writer)
        return NULL;
    file_output_discard(&writer->output);
    buffer_deinit(&writer->record);
    free(writer);
    return NULL;
}

struct archive_position archive_writer_position(const struct archive_writer *writer) {
    return writer->next.after;
}

/* Discards the unfinished file, and returns `r`. */
static int start_over(struct archive_writer *writer, int r) {
    file_output_discard(&writer->output);
    writer->last = writer->next.after;
    return r;
}

static int refuse(struct archive_writer *writer, uint64_t revision, const char *fault,
                  struct failure *failure) {
    return start_over(writer,
                      failure_set(failure, ERROR_INVALID_ARGUMENT,
                                  "Cannot archive revision %" PRIu64 ": %s", revision, fault));
}

static int open_output(struct archive_writer *writer, struct failure *failure) {
    if (writer->output.temporary.is_open)
        return 0;
    return file_output_begin(&writer->output, writer->archive, &writer->next, failure);
}

int archive_writer_add(struct archive_writer *writer, const Raftkv__V1__Change *change,
                       struct failure *failure) {
    const char *fault = change_fault(change);
    Raftkv__V1__Change stored = *change;
    struct bytes record;
    uint8_t *memory;
    int r;

    if (change->revision <= writer->next.after.revision || change->revision < writer->last.revision)
        fault = "a change is out of order.";
    if (fault)
        return refuse(writer, change->revision, fault, failure);
    if (change->revision > writer->last.revision)
        writer->last =
            (struct archive_position){change->revision, MAX(change->time, writer->last.time)};
    stored.time = writer->last.time;
    memory = buffer_reserve(&writer->record, raftkv__v1__change__get_packed_size(&stored));
    record = (struct bytes){memory, raftkv__v1__change__pack(&stored, memory)};
    r = open_output(writer, failure) ?: file_output_add(&writer->output, record, failure);
    return r == 0 ? 0 : start_over(writer, r);
}

int archive_writer_commit(struct archive_writer *writer, struct archive_position through,
                          struct failure *failure) {
    const struct archive_position after = writer->next.after;
    int r;

    through.time = MAX(through.time, writer->last.time);
    if (through.revision < writer->last.revision || through.revision >= BACKUP_NUMBER_LIMIT ||
        through.time > BACKUP_TAKEN_MAX)
        return refuse(writer, through.revision, "the position is out of order.", failure);
    if (archive_position_compare(through, after) == 0)
        return 0;
    r = open_output(writer, failure) ?: file_output_finish(&writer->output, through, failure);
    if (r == 0)
        writer->next.after = through;
    return start_over(writer, r);
}

bool archive_writer_note_idle(const struct archive_writer *writer,
                              struct archive_position through) {
    struct archive_file file = writer->next;
    _cleanup_free_ char *text = NULL;
    _cleanup_close_ int fd = -1;

    if (through.revision != file.after.revision || through.time <= file.after.time ||
        through.time >= file.after.time + ARCHIVE_IDLE_SEC)
        return false;
    file.through = through;
    text = archive_idle_text(&file);
    /* With O_TRUNC, ext4 would write the file out at each close(). */
    fd = openat(writer->archive->fd, ARCHIVE_IDLE,
                O_WRONLY | O_CREAT | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0600);
    return fd >= 0 && fd_write(fd, text_bytes(text)) == 0;
}

int archive_settle_idle(struct archive *archive, struct failure *failure) {
    _cleanup_(file_output_discard) struct file_output output = {0};
    int r = 0;

    for (size_t i = 0; i < archive->count; i++)
        if (archive->files[i].is_idle)
            r = file_output_begin(&output, archive, &archive->files[i], NULL)
                    ?: file_output_finish(&output, archive->files[i].through, NULL);
    if (r == 0)
        (void)unlinkat(archive->fd, ARCHIVE_IDLE, 0);
    archive->ignores_idle = true;
    return archive_list(archive, failure);
}

int archive_write_gap(const struct archive *archive, uint64_t cluster_id, uint64_t timeline,
                      struct archive_position last, const char *reason, struct failure *failure) {
    const struct archive_file file = {
        .kind = ARCHIVE_GAP, .cluster_id = cluster_id, .timeline = timeline, .after = last};
    const struct bytes record = {(const uint8_t *)reason, strnlen(reason, ARCHIVE_REASON_MAX)};
    _cleanup_(file_output_discard) struct file_output output = {0};
    int r = file_output_begin(&output, archive, &file, failure);

    if (r == 0 && record.size > 0)
        r = file_output_add(&output, record, failure);
    return r != 0 ? r : file_output_finish(&output, last, failure);
}

int archive_remove(const struct archive *archive, const struct archive_file *file,
                   struct failure *failure) {
    const struct archive_name name = archive_name_of(file);

    if (unlinkat(archive->fd, name.text, 0) < 0 && errno != ENOENT)
        return archive_fail(archive, "remove", name.text, errno, failure);
    return 0;
}

int archive_write_empty(const struct archive *archive, const char *name, struct failure *failure) {
    int fd = openat(archive->fd, name, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);

    if (fd < 0 || close(fd) < 0 || fsync(archive->fd) < 0)
        return archive_fail(archive, "create", name, errno, failure);
    return 0;
}
