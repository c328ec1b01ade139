/*
 * archive: the files of a continuous archive (docs/internals/history.md#the-archive): their names
 * and contents, the spans that they cover, and the state at a point. It never talks to a cluster
 * and never prints. May use base, proto and backup/format.
 *
 * The functions in this header list an archive's directory. They return 0, or a positive enum
 * error_code with a failure that names the file; a full disk is ERROR_NO_SPACE.
 */
#pragma once

#include "base/error.h"
#include "base/memory.h"

/* A place in a cluster's history. All changes up to `revision` were made at or before `time`. If
 * the position is the end of a file, all further changes were made at or after `time`. The changes
 * of all seconds before `time` are then complete. */
struct archive_position {
    uint64_t revision;
    uint64_t time; /* seconds since the epoch, on the cluster's clock */
};

/* Compares two positions of one timeline, like memcmp(). */
[[nodiscard]] int archive_position_compare(struct archive_position a, struct archive_position b);

enum archive_kind {
    ARCHIVE_BASE,    /* a backup */
    ARCHIVE_CHANGES, /* all changes between two positions (`after` and `through`) */
    ARCHIVE_GAP,     /* records why no changes follow a position */
};

enum archive_health {
    ARCHIVE_UNREAD,
    ARCHIVE_SOUND,
    ARCHIVE_DAMAGED, /* the file is damaged or gone, and is part of no span */
};

/* A file, as its name describes it. */
struct archive_file {
    enum archive_kind kind;
    enum archive_health health;
    uint64_t cluster_id;
    /* The number of the file's timeline, a sequence of files without a gap. It is above 0, and
     * increases after each gap. Revisions and times can repeat in another timeline. */
    uint64_t timeline;
    struct archive_position after, through; /* equal for a base and a gap */
    uint64_t size;                          /* 0: not known yet */
    /* The revision of the file's last change, or 0 if it has none. Set once the file is sound. */
    uint64_t last_change;
    bool is_idle; /* it has no changes, and exists only as the text of ARCHIVE_IDLE */
};

static inline bool archive_same_timeline(const struct archive_file *a,
                                         const struct archive_file *b) {
    return a->timeline == b->timeline && a->cluster_id == b->cluster_id;
}

enum { ARCHIVE_NAME_SIZE = 136 };
struct archive_name {
    char text[ARCHIVE_NAME_SIZE];
};
struct archive_name archive_name_of(const struct archive_file *file);
bool archive_name_parse(const char *name, struct archive_file *ret);

/*
 * This file changes in place. It names an empty file of changes that has not been written yet,
 * because a synced file for each idle second would wear out the disk. It is overwritten without a
 * sync, so it may be old or torn, and counts only if it is intact and continues its timeline.
 */
#define ARCHIVE_IDLE "latest.idle"
/* The text that stands for `file` in ARCHIVE_IDLE. The caller frees it. */
char *archive_idle_text(const struct archive_file *file);

/* Whether input that starts with these bytes is a file of changes, or the record of a gap. */
bool archive_file_matches(struct bytes head);

struct archive {
    char *path;
    int fd;
    /* Sorted by timeline, then by `after`. For equal `after`, the longest file comes first. */
    struct archive_file *files;
    size_t count;
    bool ignores_idle; /* the list has only files that exist */
};
#define ARCHIVE_NULL ((struct archive){.fd = -1})

/* Opens and lists an existing directory. Other names in it are ignored. */
[[nodiscard]] int archive_open(struct archive *ret, const char *path, struct failure *failure);
/* Lists the directory again, and keeps what is known of the files that are still there. Writing and
 * removing files does not update the list. */
[[nodiscard]] int archive_list(struct archive *archive, struct failure *failure);
void archive_deinit(struct archive *archive);

/* The number for a new timeline that starts at this time. */
uint64_t archive_next_timeline(const struct archive *archive, uint64_t time);
/* Finds the timeline of the file at `index`, and returns the index after its last file. */
size_t archive_timeline_end(const struct archive *archive, size_t index);
/* Sets a failure which says that `action`, such as "read", has failed with the errno `error`.
 * `name` is the affected file, or NULL for the directory itself. */
[[nodiscard]] int archive_fail(const struct archive *archive, const char *action, const char *name,
                               int error, struct failure *failure);

/* Says that the directory has no sound base. Returns ERROR_NOT_FOUND. */
int archive_fail_empty(const struct archive *archive, struct failure *failure);

/* A base and the unbroken changes after it. It may contain further bases. */
struct archive_span {
    uint64_t cluster_id, timeline;
    struct archive_position first, last;
    const struct archive_file *base; /* the first one */
    const struct archive_file *gap;  /* the record of a gap at its end, or NULL */
    const struct archive_file *next; /* the timeline's next file if changes are missing, or NULL */
};

/* Whether any time of the span can be restored. Those times go from archive_span_start() through
 * `last`. */
static inline bool archive_span_has_times(const struct archive_span *span) {
    return span->last.time > span->first.time;
}

/* Returns the first restorable position. Its time is one second after that of the base, because the
 * state at a given time includes only the changes made before that second. */
static inline struct archive_position archive_span_start(const struct archive_span *span) {
    return (struct archive_position){span->first.revision, span->first.time + 1};
}

/* Returns the spans, oldest first. An archiver continues at the `last` position of the last span.
 * The caller frees the array, which points into the archive's list. */
struct archive_span *archive_spans(const struct archive *archive, size_t *ret_count);
