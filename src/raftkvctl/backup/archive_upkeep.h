/*
 * The slow work of an archiver: taking and checking base backups (the full backups to which
 * archived changes apply), combining files, and removing expired ones. A child process does these
 * jobs, one at a time. The archiver can therefore keep storing changes, and can stop without
 * waiting for a job.
 */
#pragma once

#include <sys/stat.h>
#include <sys/types.h>

#include "backup/archive/archive.h"
#include "raftkvctl/backup/backup_rotation.h"
#include "raftkvctl/core/invocation.h"

/* The state of an archiver's background jobs. The fields that end in _due are times of
 * transport_now(). */
struct upkeep {
    const struct arguments *arguments;
    const struct route *route;
    const struct backup_rotation *directory;
    struct archive *archive;

    uint64_t cluster_id, timeline;
    /*
     * These two times let old files expire even while a full disk keeps the archiver from storing
     * anything. A file's age is counted back from the end of the archive, which then stands still,
     * so the time from `advanced_at` to `answered_at` is added to it.
     *
     * `advanced_at` is when the end of the archive last moved forward, or else when the archiver
     * started. `answered_at` is when the cluster last answered, or 0. The caller updates both.
     */
    uint64_t advanced_at, answered_at;
    /* The state of the base backup. The archived changes can be restored only with a good base. */
    enum { BASE_NONE, BASE_UNVERIFIED, BASE_GOOD } base_state;
    struct archive_file base; /* the newest base backup */
    struct stat base_status;  /* the stat() of the newest base's file at the last check */
    uint64_t stored_revision;
    /* The latest time to which the archive can restore a cluster, or 0 if that is unknown. It is
     * used only while `base_state` is not BASE_GOOD. */
    uint64_t restorable_time;

    enum { UPKEEP_IDLE, UPKEEP_TIDYING, UPKEEP_TAKING_BASE, UPKEEP_BASE_TAKEN } phase;
    pid_t child;
    struct upkeep_result *result; /* shared with the child */
    /* An array of struct archive_position: where each file of changes ended while a new base backup
     * was being taken. The base gets the time of the first file that reaches its revision. */
    struct buffer positions;
    uint64_t base_due, combine_due, expire_due;
    unsigned base_failures;
};

void upkeep_init(struct upkeep *upkeep, const struct arguments *arguments,
                 const struct route *route, const struct backup_rotation *directory,
                 struct archive *archive);
void upkeep_deinit(struct upkeep *upkeep);

/* Call this when the archiver starts or resumes storing changes, namely those after `revision`.
 * `base` is the newest base backup to which they apply, and its age decides when the next base
 * backup is due. If `base` is NULL, one is due at once. */
void upkeep_begin_span(struct upkeep *upkeep, uint64_t cluster_id, uint64_t timeline,
                       uint64_t revision, const struct archive_file *base);
/* Ends the running job, and removes all temporary files in the archive. The caller must not be
 * writing a temporary file of its own. */
void upkeep_cancel(struct upkeep *upkeep);

/* Returns whether a base backup is waiting to be started, or to be added to the archive. Both
 * happen in upkeep_stored(), so the archiver should then finish a file of changes after its next
 * poll, even if no key has changed. */
bool upkeep_wants_file(const struct upkeep *upkeep);
/* Starts a new base backup if one is due, and adds a finished one to the archive. Call this when
 * the cluster has just confirmed the changes that the archiver has stored. `position` is the
 * revision and time at which the newest file of changes ends. */
void upkeep_stored(struct upkeep *upkeep, struct archive_position position);
/* Call this when the disk is too full to store changes. If a new base backup is waiting to be added
 * to the archive, it is deleted to free space, and is taken again later. */
void upkeep_make_room(struct upkeep *upkeep);
/* Collects the result of the child process, if it has ended. If the child has found damage, lists
 * the archive's files again. Also checks that the file of the base backup is still there and
 * unchanged. */
void upkeep_collect(struct upkeep *upkeep);
/* Starts the archive's periodic maintenance in a child process, if it is due. The child checks the
 * newest base backup, removes expired files and combines files of changes. It needs no connection
 * to the cluster. */
void upkeep_tidy(struct upkeep *upkeep);
