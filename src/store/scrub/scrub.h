/*
 * scrub: finds the damaged and missing files of a running node. It checks about every second that
 * all files exist, and reads them with O_DIRECT every ScrubSec=. Its findings survive a restart. It
 * repairs nothing, and may use the rest of store. The files `runs`, `ballast` and `scrub` are
 * dispensable, so damage to them raises no alarm, and the node writes them again.
 *
 * The scrub reads the lists of expected files from the disk, so it takes no lock and delays no
 * other lane. From those lanes, it needs to know only how far the log is durable. The node always
 * takes a file off its list before it removes the file. So after a failed check, the scrub reads
 * the lists again, and reports damage only if the failure recurs.
 *
 * A read error may be temporary. Merges avoid the files that have had such errors, and use them
 * again once all of them are readable. A file in which the node has found invalid contents is
 * different: its checksums may be correct, so a successful read proves nothing. That file counts as
 * damaged until the next pass over all files.
 */
#pragma once

#include "store/fs/directory.h"
#include "store/log/log.h"

struct scrub;

struct scrub_options {
    uint64_t interval;       /* ms from the end of a pass to the next one; 0: no passes */
    size_t budget;           /* about how many bytes to read */
    bool looks;              /* look for missing files if a directory has changed */
    bool retries;            /* read the failed files again, as the error may be transient */
    struct position log_end; /* from log_store_durable_end() */
    uint64_t suspect;        /* the number of a sorted file that has failed a read; 0: none */
    uint64_t log_suspect;    /* the number of a log file that has failed a read; 0: none */
    int suspect_error;       /* from state_damage_cause(); 0 stands for -EBADMSG */
};

struct scrub_status {
    size_t files, damaged_files;
    size_t damaged_in_state; /* the other damaged files belong to the log or the identity */
    bool affects_keys;       /* a file with current keys or values is damaged */
    char damage[256];     /* names the first damaged file and what is wrong; empty: there is none */
    enum damage lost;     /* the worst of the findings that this incarnation has confirmed */
    bool has_more;        /* more remains to be read */
    uint64_t bytes;       /* read since scrub_open() */
    uint64_t passes;      /* finished since scrub_open() */
    uint64_t looks;       /* how often a directory was found changed */
    uint64_t finished_at; /* the end of the last pass, in seconds since 1970; 0: there was none */
};

/* Resumes the previous incarnation's pass, with its findings. The directory is borrowed. */
struct scrub *scrub_open(const struct directory *directory);
/* Takes NULL; returns NULL. */
struct scrub *scrub_close(struct scrub *scrub);

/* Does the work that is due, and logs each new finding. Does no I/O if nothing is due. */
void scrub_step(struct scrub *scrub, const struct scrub_options *options);
struct scrub_status scrub_get_status(const struct scrub *scrub);

/* Records that the sorted file with this number has failed, so that the next scrub_open() has a
 * finding for it. Meant for a process that is about to end. May be called on any thread. */
void scrub_leave_suspect(const struct directory *directory, uint64_t number);
/* Returns the file number that scrub_leave_suspect() has stored. Returns 0 if there is none, or if
 * a scrub has recorded it since. */
uint64_t scrub_read_suspect(const struct directory *directory);
