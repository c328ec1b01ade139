/* Shared by the files of this folder only. */
#pragma once

#include <errno.h>

#include "store/lsm/deleted_ranges.h"
#include "store/lsm/lookup.h"
#include "store/lsm/merge/merge.h"
#include "store/lsm/row_cache.h"
#include "store/state/history.h"
#include "store/state/maintenance.h"
#include "store/state/view.h"

/* The table that transactions change, and the one that is being flushed. */
enum { BYTES_PER_WORK = 256 }; /* reading them counts as much as one row */
enum { STATE_ACTIVE, STATE_FROZEN, STATE_TABLES };

/* What a transaction or a part of it returns to when it is undone. */
struct state_savepoint {
    struct lsm_header header;
    uint32_t table;
};

struct maintenance {
    pthread_mutex_t lock; /* held while a step runs, and while the state is replaced */
    struct block_cache cache;
    struct file_reader reader;
    struct merge_step step; /* its layout is NULL unless one is prepared */
    bool flushes;
    bool flushes_active; /* too, on the state lane */
    int result;
    unsigned turn;              /* which kind of merge is tried first */
    uint64_t written;           /* by the step */
    struct file_list dropped;   /* from the manifest, by the step */
    struct file_list retired;   /* no longer in the manifest; views may still read them */
    struct file_list to_unlink; /* by the step */
    struct lsm_header frozen_header;
    struct buffer frozen_configuration;
    _Atomic uint64_t skipped_in_tables, skipped_in_files; /* tombstones, by scans */
    uint64_t rows_in_runs;
    _Atomic uint64_t progress;
    atomic_bool wants_flush, wants_merge;
    bool merges_all;
    bool raises_format; /* `current` still has the format of an earlier release */
};

struct state {
    /* ---- of views too ---- */
    struct state *owner;   /* itself, or the state of a view; NULL once that is closed */
    bool is_stale;         /* the owner was replaced or closed */
    struct list views;     /* the owner's list, or a view's place in it */
    struct layout *layout; /* NULL: it cannot be read */
    struct table *tables[STATE_TABLES];
    uint32_t visible;         /* the savepoint up to which the active table is read */
    struct lsm_header header; /* including the open transaction */
    struct buffer configuration;
    _Atomic uint32_t protocol; /* as committed */
    uint64_t pinned;
    struct state_memory memory, lasting_memory;
    struct file_reader reader;
    bool reads_once;                   /* see struct file_cursor */
    uint64_t commits;                  /* the time of the deleted ranges */
    _Atomic uint64_t layouts, flushes; /* how often the layout has changed, and by a flush */

    /* These hold the result of the last get. */
    struct found_row found;
    struct file_cursor value;
    struct buffer name;

    /* ---- of the owner only ---- */
    char *directory, *path; /* with `current`, and with the files */
    struct lsm_sizes sizes;
    bool merges_later;
    pthread_rwlock_t in_use;    /* shared by the lanes that read views; exclusive to detach them */
    pthread_mutex_t views_lock; /* for the list, and for copying or releasing a view's content */
    struct block_cache cache;
    struct row_cache rows;
    struct deleted_ranges deleted;
    struct saved_key absent; /* not in the runs; a put of a new key follows a get of it */
    const struct row *visited; /* by a scan in a transaction, whose callback may replace it */
    struct file_error error;

    bool in_transaction, in_part;
    bool has_commits; /* since the last table was frozen */
    struct state_savepoint before_transaction, before_part;
    struct buffer pending_configuration; /* empty: not set in this transaction */

    struct maintenance maintenance;
    struct state_stats stats; /* the members that change only with a step */
    _Atomic uint64_t file_bytes, table_bytes, garbage_bytes, shared_names, key_bytes;
    _Atomic uint64_t live_bytes, history_bytes;
};

/* A state has no layout after its replacement has failed; jobs that were queued still run. */
static inline int state_check_open(const struct state *state) {
    if (state->layout)
        return 0;
    return state->is_stale ? -ESTALE : -EIO;
}

static inline uint32_t state_visible_in(const struct state *state, size_t table) {
    return table == STATE_ACTIVE ? state->visible : TABLE_LATEST;
}

/* The floor, or a pinned revision if that is lower. */
static inline uint64_t state_lower_to_pin(const struct state *state, uint64_t floor) {
    return state->pinned != 0 && state->pinned < floor ? state->pinned : floor;
}

static inline bool state_value_is_in_file(const struct state *state, const struct row *row) {
    return !row->record.value && row->value_id < state->layout->next_value_id;
}

/* state.c */

/* Opens the files in state->directory/name. */
int state_load(struct state *state, const char *name, struct failure *failure);
/* A state in memory, on top of the files in `path`, which it neither checks nor changes. Takes the
 * layout over. Close it with state_abandon(). */
struct state *state_open_unchecked(const char *path, struct layout *layout);
/* Closes them, and drops the tables, the prepared step and the views. */
void state_unload(struct state *state);

/* view.c */

/* Releases what a state or view reads from. */
void state_release_content(struct state *state);
void state_init_views(struct state *state);
/* Waits for the lanes that read views, and makes all views stale. */
void state_detach_views(struct state *state);
/* After that, for a state that is being freed. */
void state_deinit_views(struct state *state);
/* Something was undone; see struct state_memory. */
void state_forget(struct state *state);

/* get.c */

/* 0, or why a revision cannot be read. */
int state_check_revision(const struct state *state, uint64_t revision);
/* The current row of the frozen table or the files. ERROR_NOT_FOUND also for a tombstone. */
int state_find_below(struct state *state, const struct row_key *key, uint32_t hash,
                     struct found_row *found);
/* The row that is visible at a revision; 0: the current one. */
int state_find(struct state *state, const struct row_key *key, uint64_t revision,
               struct found_row *found);
/* Sets or clears row->record.value. The cursor holds a large value. */
int state_complete_row(struct state *state, struct file_cursor *cursor, bool headers_only,
                       struct row *row);

/* scan.c */

int state_scan_space(struct state *state, enum row_space space, const struct state_scan *scan,
                     state_visit visit, void *data);

/* stats.c */

void state_measure_tables(struct state *state);
void state_measure_files(struct state *state);

/* maintenance.c */

void state_count_skipped(struct state *state, uint64_t in_tables, uint64_t in_files);
/* Flushes a full table and merges, for a state without `merges_later`. */
int state_maintain(struct state *state);
/* Drops the prepared step, and everything else that refers to the files. */
void state_reset_maintenance(struct state *state);
