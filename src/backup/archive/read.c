#include "backup/archive/read.h"

#include <errno.h>

#include "backup/archive/file.h"
#include "base/cleanup.h"

static const struct unpack_limits limits = {.size = ARCHIVE_RECORD_MAX, .fields = 32, .depth = 1};

/* ---- changes ---- */

struct reading {
    struct archive_file *file;
    struct archive_position last;
    archive_visit visit;
    void *data;
};

static bool is_in_order(const struct reading *reading, const Raftkv__V1__Change *change) {
    const struct archive_file *file = reading->file;

    if (change->revision <= file->after.revision || change->revision > file->through.revision ||
        change->time > file->through.time)
        return false;
    /* All changes of one revision must have the same time. */
    if (change->revision == reading->last.revision)
        return change->time == reading->last.time;
    return change->revision > reading->last.revision && change->time >= reading->last.time;
}

static int take_change(void *data, struct bytes record, struct failure *failure) {
    ARENA_ON_STACK(arena, 512);
    struct reading *reading = data;
    const Raftkv__V1__Change *change;
    ProtobufCMessage *message;
    const char *fault;

    if (unpack_into((struct decode_memory){&arena, true}, &raftkv__v1__change__descriptor, record,
                    &limits, &message, &fault) < 0)
        return file_damaged(reading->file, failure, "a change cannot be decoded: %s", fault);
    change = (const Raftkv__V1__Change *)message;
    fault = is_in_order(reading, change) ? change_fault(change) : "a change is out of order.";
    if (fault)
        return file_damaged(reading->file, failure, "%s", fault);
    reading->last = (struct archive_position){change->revision, change->time};
    return reading->visit ? reading->visit(reading->data, change, failure) : 0;
}

int archive_read_changes(const struct archive *archive, struct archive_file *file,
                         archive_visit visit, void *data, struct failure *failure) {
    struct reading reading = {file, file->after, visit, data};
    int r = file_read(archive, file, take_change, &reading, failure);

    if (r != 0)
        return r;
    file->health = ARCHIVE_SOUND;
    file->last_change = reading.last.revision > file->after.revision ? reading.last.revision : 0;
    return 0;
}

/* ---- bases ---- */

int archive_read_base(const struct archive *archive, struct archive_file *file,
                      struct backup_keys *keys, struct failure *failure) {
    const struct backup_header *header = &keys->summary.header;
    struct failure why = {0};
    int r;

    keys->fd = -1;
    r = file_open(archive, file, &keys->fd, failure);
    if (r != 0)
        return r;
    r = backup_keys_verify(keys, &why);
    if (r == ERROR_INVALID_ARGUMENT || r == -EIO || r == -ESTALE)
        return file_damaged(file, failure, "%s", why.message);
    if (r != 0)
        return failure_set(failure, ERROR_INTERNAL, "%s", why.message);
    if (header->cluster_id != file->cluster_id || header->snapshot.index != file->after.revision)
        return file_damaged(file, failure, "its header does not match its name.");
    file->health = ARCHIVE_SOUND;
    return 0;
}

static int verify_base(const struct archive *archive, struct archive_file *file,
                       struct failure *failure) {
    const struct backup_context context = {0};
    struct backup_keys keys = {.context = &context};
    int r = archive_read_base(archive, file, &keys, failure);

    close_descriptor(&keys.fd);
    backup_keys_deinit(&keys);
    return r;
}

/* ---- gaps ---- */

struct gap {
    struct archive_file *file;
    struct archive_reason reason;
};

static int take_reason(void *data, struct bytes record, struct failure *failure) {
    struct gap *gap = data;

    if (record.size > ARCHIVE_REASON_MAX || gap->reason.text[0])
        return file_damaged(gap->file, failure, "its reason is too long.");
    memcpy(gap->reason.text, record.data, record.size);
    return 0;
}

int archive_read_gap(const struct archive *archive, struct archive_file *file,
                     struct archive_reason *ret, struct failure *failure) {
    struct gap gap = {.file = file};
    int r = file_read(archive, file, take_reason, &gap, failure);

    if (r != 0)
        return r;
    file->health = ARCHIVE_SOUND;
    *ret = gap.reason;
    return 0;
}

int archive_verify_file(const struct archive *archive, struct archive_file *file,
                        struct failure *failure) {
    struct archive_reason reason;

    switch (file->kind) {
    case ARCHIVE_BASE:
        return verify_base(archive, file, failure);
    case ARCHIVE_CHANGES:
        return archive_read_changes(archive, file, NULL, NULL, failure);
    default:
        return archive_read_gap(archive, file, &reason, failure);
    }
}
