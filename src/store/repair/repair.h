/*
 * repair: the file operations with which a member repairs itself. It decides nothing about the
 * cluster, and may use the rest of store. Errors are negative errnos.
 */
#pragma once

#include <string.h>

#include "cluster/repair.h"
#include "store/fs/directory.h"

#define REPAIR_DAMAGED_DIRECTORY "damaged"
/* Holds sets of files that contain writes which the cluster may have lost. Each set is laid out as
 * a data directory. The node never deletes them. */
#define REPAIR_DIVERGED_DIRECTORY "diverged"
#define REPAIR_STAND_IN_DIRECTORY "stand-in"
/* The file that records damage which the next start might not find by itself. */
#define REPAIR_WANTED_FILE "repair.wanted"
/* The file that records the last repair that has begun. */
#define REPAIR_LAST_FILE "repair"

/* The content of REPAIR_WANTED_FILE. This file and REPAIR_LAST_FILE store only some fields of a
 * request: the damage, the ids, the count and the cause. Times in both files are in ms since
 * 1970. */
struct wanted_repair {
    struct repair_request request;
    bool unusable;       /* the member cannot run on the damaged files */
    bool has_failed;     /* the files can be opened, but their damage has ended the process */
    bool log_only;       /* the next start is to run the member without its state */
    uint64_t granted_at; /* when the granted repair began; 0: no file has been moved yet */
    /* If not 0, the files contain writes that the cluster may have lost. They are kept in a
     * subdirectory of REPAIR_DIVERGED_DIRECTORY that is named after this time. */
    uint64_t diverged_at;
};

/* Whether the repair is needed even if the files turn out to be intact. That is so if some files
 * were already moved, or if the files are out of date. */
static inline bool wanted_repair_is_final(const struct wanted_repair *wanted) {
    return wanted->granted_at != 0 || (wanted->unusable && wanted->request.damage == DAMAGE_MEMBER);
}

struct last_repair {
    struct repair_request request;
    bool finished;
    uint64_t time;        /* when it began or finished */
    uint64_t diverged_at; /* copied from struct wanted_repair; not stored in REPAIR_LAST_FILE */
};

static inline bool last_repair_is_unfinished(const struct last_repair *last) {
    return last->request.damage != DAMAGE_NONE && !last->finished;
}

/* records.c. A file that cannot be read gives a record of zeros. */
struct wanted_repair wanted_repair_read(const char *directory);
[[nodiscard]] int wanted_repair_write(const char *directory, const struct wanted_repair *wanted);
[[nodiscard]] int wanted_repair_remove(const char *directory);
struct last_repair last_repair_read(const char *directory);
[[nodiscard]] int last_repair_write(const char *directory, const struct last_repair *last);

/* examine.c. Neither function changes any data. */
/* Whether the directory belongs to a member, and yet a start would create a new log. */
bool repair_lacks_log(const char *path);
/*
 * Locks a damaged directory, and fills in those ids of the request that can still be read. Raises
 * request->damage if more is lost than the request says. Returns false if anything other than
 * damage is wrong: the permissions, a newer format, a member name other than `name` (NULL accepts
 * any), a copied directory, a removed member, or an interrupted tool.
 */
bool repair_examine(struct directory *ret, const char *path, const char *name,
                    struct repair_request *request);

/*
 * recheck.c. Both return the damage that a start would find now in a directory that the caller has
 * locked. They also read the sorted files that have failed before, and change nothing.
 */
enum damage repair_recheck(const char *path);
/* Like repair_recheck(), but skips the log, which is open and compacted up to `mark_index`. */
enum damage repair_recheck_state(const char *path, uint64_t mark_index);

/*
 * set_aside.c. After repair_examine(), moves the parts of the directory that the repair replaces to
 * REPAIR_DAMAGED_DIRECTORY. If they contain writes that the cluster may have lost, they go to
 * REPAIR_DIVERGED_DIRECTORY instead. With DAMAGE_MEMBER, the directory gets the member id in
 * `record`. Stores `record` as the last repair. After a failure or a crash, REPAIR_WANTED_FILE asks
 * for the repair again.
 */
[[nodiscard]] int repair_set_aside(const struct directory *directory, const char *name,
                                   const struct last_repair *record);
/* Returns the path of the newest set of files in REPAIR_DIVERGED_DIRECTORY, or NULL. The caller
 * frees it. */
char *repair_find_diverged(const char *directory);
/* Creates the directories that a member needs to run without its state. */
[[nodiscard]] int repair_prepare_log_only(const char *directory);
/* Removes a subdirectory, if it exists. */
[[nodiscard]] int repair_discard(const char *directory, const char *name);
