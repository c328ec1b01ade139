/* Verifies all files of an archive, and looks for missing ones. */
#include <inttypes.h>

#include "backup/archive/read.h"
#include "backup/archive/replay.h"

struct checking {
    struct archive *archive;
    const struct backup_context *context;
    uint64_t bytes, damaged;
    bool outdated; /* a listed file is gone */
};

static int verify_files(struct checking *checking, struct failure *failure) {
    const struct archive *archive = checking->archive;

    checking->outdated = false;
    for (size_t i = 0; i < archive->count; i++) {
        struct archive_file *file = &archive->files[i];
        int r;

        if (file->health != ARCHIVE_UNREAD)
            continue;
        r = archive_verify_file(archive, file, failure);
        if (r != 0 && file->health != ARCHIVE_DAMAGED)
            return r;
        if (r == ERROR_NOT_FOUND) {
            checking->outdated = true;
        } else if (r != 0) {
            checking->damaged++;
            backup_warn(checking->context, "%s", failure->message);
        }
        checking->bytes += file->size;
        backup_show_progress(checking->context, "checking the archive", checking->bytes, 0);
    }
    return 0;
}

/* Counts the places where files are missing. Changes before the first base of a timeline do not
 * count, because retention removes the base first. */
static uint64_t count_holes(const struct archive *archive, const struct backup_context *context) {
    const struct archive_file *last = &archive->files[archive->count - 1];
    size_t count;
    _cleanup_free_ struct archive_span *spans = archive_spans(archive, &count);
    uint64_t holes = 0;

    for (size_t i = 0; i < count; i++) {
        if (!spans[i].next)
            continue;
        holes++;
        backup_warn(context,
                    "The changes after revision %" PRIu64 " through %" PRIu64
                    " of cluster %016" PRIx64 " are missing.",
                    spans[i].last.revision, spans[i].next->after.revision, spans[i].cluster_id);
    }
    if (count > 0 && archive_same_timeline(spans[count - 1].base, last))
        return holes;
    backup_warn(context,
                "The newest changes, through revision %" PRIu64 " of cluster %016" PRIx64
                ", have no base. It is missing, or still being written.",
                last->through.revision, last->cluster_id);
    return holes + 1;
}

int archive_check(struct archive *archive, const struct backup_context *context,
                  struct archive_totals *ret, struct failure *failure) {
    const struct backup_context silent = {0};
    struct checking checking = {.archive = archive, .context = context};
    struct archive_totals totals = {0};

    for (int listings = 1;; listings++) {
        int r = archive->count > 0 ? verify_files(&checking, failure)
                                   : archive_fail_empty(archive, failure);

        if (r != 0)
            return r;
        if (listings == ARCHIVE_LISTINGS ||
            (!checking.outdated && count_holes(archive, &silent) == 0))
            break;
        r = archive_list(archive, failure);
        if (r != 0)
            return r;
    }
    for (size_t i = 0; i < archive->count; i++) {
        totals.files += !archive->files[i].is_idle;
        totals.bytes += archive->files[i].size;
    }
    totals.faults = checking.damaged + count_holes(archive, context);
    *ret = totals;
    return 0;
}
