/*
 * directory: whose data directory this is. The file `identity` says member id, name, cluster id,
 * incarnation and format version; `lock` is held (flock) as long as the node runs.
 * base/data_files.h lists all files.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "cluster/cluster_ids.h"
#include "base/error.h"
#include "cluster/host.h"
#include "base/limits.h"

/* With a directory instead of a name, it also works for a member of raftkv-etcd. */
#define SALVAGE_COMMAND "raftkvd --salvage=FILE DATA-DIR"

/* How a message about a damaged data directory ends. */
#define DAMAGE_ADVICE                                                                            \
    "To rejoin: unless NAME was replaced, run `raftkvctl member remove NAME` on another node; "  \
    "move the data directory away; start this one; run `raftkvctl member add NAME ADDRESS`. If " \
    "it is the last copy, save it with `" SALVAGE_COMMAND "`."

/* How a message about the data of a newer release ends. */
#define NEWER_ADVICE "It was written by a newer version of raftkvd. Install that version again."

/* In the directory of the log: the copy of the last file, until it replaces that file. */
#define DIRECTORY_LOG_COPY "log.incomplete"

/* What a tool was doing with the directory when it was interrupted. */
enum directory_work { DIRECTORY_FINISHED, DIRECTORY_RESTORING, DIRECTORY_RECOVERING };

struct directory {
    char *path;
    char *log_path;   /* path/log */
    char *state_path; /* path/state */
    int lock_fd;
    struct ballast *ballast;  /* for a full disk; from when the lock is held */
    uint64_t member_id;       /* random, never 0, made with the directory */
    uint64_t cluster_id;      /* 0: not in a cluster yet */
    uint64_t incarnation;     /* raised by directory_open() */
    uint64_t runs[RUNS_KEPT]; /* a random number for each start, the newest first; 0: unknown */
    bool bootstrapping; /* a bootstrap was begun and its first entry may not be in the log yet */
    uint64_t
        removed_index; /* of a configuration without this member, of which it was told; 0: none */
    bool copy;         /* another one has run since, and has confirmed what this one lacks */
    bool fresh;        /* this open created it */
    bool made;         /* directory_begin_restore() made it, where nothing was */
    /* Not 0: its cluster was created in place of a member of the cluster with this id. */
    uint64_t second_to;
    struct cluster_ids replaces; /* as in struct identity */
    enum directory_work unfinished;
    char name[MEMBER_NAME_MAX + 1];
};

/*
 * Opens the data directory of the node `name`, creating what is missing (mode 0700), takes the
 * lock, and raises the incarnation. The random number `run`, not 0, is that of this start,
 * and the member id of a new directory. Refuses, changing nothing: a directory in use by another
 * process (ERROR_BUSY), a copy or a second cluster (ERROR_ALREADY_EXISTS), one of another node's name, with a newer
 * format, or with a file `identity` that is damaged, or with data but without `identity`, or one in
 * which a restore or a recovery was interrupted (all ERROR_INVALID_ARGUMENT), and what the file
 * system refuses (ERROR_INTERNAL with the reason: read-only, no permission, not a directory ...).
 */
int directory_open(struct directory *ret, const char *path, const char *name, uint64_t run,
                   struct failure *failure);
/* The same under any stored name. A member or successor keeps that; another node gets `name`. */
int directory_open_any(struct directory *ret, const char *path, const char *name, uint64_t run,
                       struct failure *failure);
/* Makes the raised incarnation durable. Call it before the log is written to, but as late as
 * possible, so that a start that fails changes nothing. ERROR_INTERNAL with the reason. */
int directory_record_run(const struct directory *directory, struct failure *failure);
/* Refuses as directory_open() does if the directory is in use, a copy or a second cluster. Passes
 * any other path. Changes nothing. */
int directory_check_available(const char *path, struct failure *failure);
/* Durably (write, fsync, rename, fsync of the directory) sets the cluster id and the bootstrap
 * flag. */
int directory_set_cluster(struct directory *directory, uint64_t cluster_id, bool bootstrapping);
/* As durably, that this member was told of its removal. Negative errno. */
int directory_set_removed(struct directory *directory, uint64_t configuration_index);
/* As durably, that it is a copy: only directory_begin_recovery() takes that off. Negative errno. */
int directory_set_copy(struct directory *directory);
/* The same for a second cluster, created in place of a member of the cluster `original_id`. */
int directory_set_second_cluster(struct directory *directory, uint64_t original_id);
/* Explains that to the administrator of the node `name`. Returns ERROR_ALREADY_EXISTS. */
int directory_explain_second_cluster(const char *name, uint64_t original_id,
                                     struct failure *failure);
void directory_deinit(struct directory *directory);

/*
 * For the tools (directory_tools.c), which work on the directory of a node that is stopped. What
 * they began is marked in `identity` until it is finished; a start refuses the directory meanwhile.
 *
 * directory_open_stopped() takes the lock of an existing data directory, and changes nothing: the
 * incarnation stays, and what was interrupted is in ret->unfinished. Refuses as directory_open();
 * ERROR_NOT_FOUND: there is no data directory.
 */
int directory_open_stopped(struct directory *ret, const char *path, const char *name,
                           struct failure *failure);
/* The same for a directory that may lack any part, and may be read-only. Without a readable identity
 * the ids are 0. Only directory_deinit() may follow. */
int directory_open_damaged(struct directory *ret, const char *path, const char *name,
                           struct failure *failure);
/* Durably marks the directory as being recovered, in another cluster. Negative errno. */
int directory_begin_recovery(struct directory *directory, uint64_t cluster_id);
/* Durably, before each time that a tool opens the log: it is a run of its own, whose number nobody
 * has to know. Negative errno. */
int directory_raise_incarnation(struct directory *directory);

/*
 * Whether a restore may begin at the path: there is nothing, an empty directory, or what an
 * interrupted restore left. ERROR_ALREADY_EXISTS: something else. Changes nothing.
 */
int directory_check_restorable(const char *path, struct failure *failure);
/*
 * Makes a new data directory for a restore, empty but for its identity and marked as such; what an
 * interrupted restore left is removed first. Errors as directory_check_restorable() and
 * directory_open().
 */
int directory_begin_restore(struct directory *ret, const char *path, const char *name,
                            uint64_t member_id, uint64_t cluster_id, struct failure *failure);
/* Removes what a restore has made, the directory itself where it made that, too. Only
 * directory_deinit() may follow. Negative errno: the rest is still marked as unfinished. */
int directory_undo_restore(struct directory *directory);

/* Durably takes the mark off: the directory is that of a node from now on. Negative errno. */
int directory_finish(struct directory *directory);
/* Ends a restore that has written only an initial state: the first start makes the identity. */
int directory_finish_as_empty(struct directory *directory);

#define DIRECTORY_NULL ((struct directory){.lock_fd = -1})
