/*
 * offline: what an administrator does with the data directory of a node that is stopped: restores
 * it from a backup, verifies it, salvages it, or makes it the sole voter of a new cluster when the
 * others are gone for good. It never touches a directory in use, asks nobody, and never prints. May
 * use base, proto, backup, store, kv and the configurations of raft.
 *
 * Each tool holds the lock of the data directory while it runs. A tool that root has started first
 * switches to the directory's owner. The alternative, to change the ownership of new files
 * afterwards, would make root follow that user's symbolic links, and could miss a file.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/error.h"
#include "cluster/host.h"
#include "kv/backup.h"
#include "offline/revision.h"
#include "raft/member.h"
#include "store/state/backup.h"
#include "store/fs/directory.h"
#include "store/log/log.h"
#include "store/state/state.h"

#define DATA_DIFFERS_WARNING                                                               \
    "The data of this member was found to differ from that of other members (alarm "       \
    "data-differs), so keys and values may be wrong or missing. Use another member or an " \
    "earlier backup if you can."

/* Told what was read, in one sentence, or what is wrong. */
typedef void (*offline_say)(void *data, bool wrong, const char *sentence);

/* Told now and then how far the work has come, in bytes; total 0: it is not known how many there
 * are; total 100: in percent. Whoever has something to say (offline_say) is told in between. */
typedef void (*offline_progress)(void *data, uint64_t done, uint64_t total);

/* A data directory that was read and found sound. The lock is held. */
struct offline {
    struct directory directory;
    struct state_summary state; /* zero when there is no state yet */
    struct log_verification log;
    struct configuration configuration; /* the newest one in log or state; count 0: none */
    bool differs;                       /* the member has the alarm data-differs */
    uint64_t last_write;                /* seconds since 1970; 0: unknown */
};

/*
 * Reads all of the data directory of the node `name`, as a start would judge it: identity, state
 * (every page and record), log (every record), and whether they agree. Says all of it, and each
 * thing that is wrong. 0: sound, and *ret to be closed by offline_close(). ERROR_INTERNAL: damaged.
 * Other codes: it could not be looked at (ERROR_BUSY: in use; ERROR_NOT_FOUND: there is none ...).
 * An interrupted recovery, damage that affects no current key, and the alarm data-differs are not
 * wrong here. Recovers the state as a start does; changes nothing else. progress may be NULL.
 */
int offline_open(struct offline *ret, const char *path, const char *name, offline_say say,
                 offline_progress progress, void *data);
void offline_close(struct offline *offline);

/* The same, closed again; those three are wrong here. */
int offline_verify(const char *path, const char *name, offline_say say, offline_progress progress,
                   void *data);

/*
 * Makes the node the sole voter of the cluster identity->cluster_id, which is a new one, reachable
 * at identity's addresses, with all that its state and its log hold; its name and member id stay.
 * When it is interrupted, a start refuses the directory until it was done again.
 * ERROR_INVALID_ARGUMENT: the directory holds nothing of a cluster. ERROR_NO_SPACE; ERROR_INTERNAL.
 */
int offline_recover(struct offline *offline, const struct identity *identity,
                    const struct revision_options *options, struct revision_choice *ret,
                    struct failure *failure);

struct salvage_options {
    const char *path, *name; /* of the data directory and its node */
    int backup;              /* an empty file, open for reading and writing */
    const char *temporary;   /* a directory in which the state of an earlier release is converted */
    uint64_t now;            /* seconds since 1970 */
    offline_say say;         /* gets what was read, and each thing that is missing */
    offline_progress progress;
    void *data;
};

struct salvaged {
    struct backup_summary backup; /* free with backup_summary_deinit() */
    bool complete;                /* nothing was reported as missing */
    bool differs;                 /* the member has the alarm data-differs */
};

/*
 * Writes a backup of all that can be read in a data directory, syncs it and checks it. Changes
 * nothing in the directory, which may lack any part. ERROR_BUSY: a node runs on it.
 * ERROR_NOT_FOUND: nothing can be read. A negative errno is that of the backup's file.
 */
int offline_salvage(const struct salvage_options *options, struct salvaged *ret,
                    struct failure *failure);

struct restored {
    struct backup_summary backup; /* free with backup_summary_deinit() */
    struct revision_choice start;
};

/*
 * Makes a data directory at the path, where nothing or an empty directory is, from a backup: that
 * of the node `identity`, whose member id and cluster id are new, as sole voter. The whole backup
 * is checked before anything is written; a failure leaves nothing behind. When the process ends in
 * the middle, a start refuses the directory, and the next restore takes its place. Errors as
 * backup_check() and directory_begin_restore(). progress may be NULL;
 * its total is twice the size of the backup, which is read twice. `securing` is as for
 * kv_begin_cluster().
 */
int offline_restore(int backup, const char *path, const struct identity *identity,
                    const struct revision_options *options, struct kv_securing *securing,
                    offline_progress progress, void *data, struct restored *ret,
                    struct failure *failure);

/* A new cluster whose members are each restored from the same backup. */
struct initial_members {
    const char *name;       /* of this one */
    const char *members;    /* from initial_cluster_format() */
    const char *token;      /* may be empty */
    uint64_t revision_step; /* new revisions are at least this far above the backup's */
    bool continues;         /* as in struct revision_options */
};

/* Like offline_restore(), but the backup becomes an initial state (store/fs/initial_state.h).
 * ret->start is only this node's proposal. `now_us` is as in struct revision_options. */
int offline_restore_initial(int backup, const char *path, const struct initial_members *cluster,
                            uint64_t now_us, struct restored *ret, struct failure *failure);
/* Makes a node that has an initial state, and no cluster yet, the only initial member. It may then
 * have any name and address. ERROR_BUSY: the node runs. */
int offline_recover_initial(const char *path, const char *name, uint64_t now_us,
                            struct failure *failure);
