/*
 * storage: schedules the work on a node's log and state: writes, applies, merges, log compactions
 * and the switch to a received state; it also watches the disk. It sends nothing to other nodes.
 * Within src/node it may use core and peers. Times are host times.
 */
#pragma once

#include "base/histogram.h"
#include "node/core/core.h"
#include "node/core/retry.h"
#include "node/storage/history.h"
#include "node/storage/quota.h"
#include "node/storage/scrubbing.h"
#include "node/storage/wall_time.h"
#include "service/watch/watcher.h"
#include "store/state/maintenance.h"
#include "store/state/stage.h"

/* A measurement of the free space, taken on a lane. */
struct space_look {
    bool wanted; /* false if the measurement was skipped */
    int result;
    uint64_t free, lent;
    bool lacks_inodes;
};

/* Why the alarm no-space is raised. */
enum shortage {
    SHORTAGE_NONE,
    SHORTAGE_LOW, /* less than the reserve is free, and nothing has failed yet */
    /* For this and the following values, a write has failed and is waiting for space. */
    SHORTAGE_SPACE,
    SHORTAGE_INODES,
    SHORTAGE_QUOTA,
    SHORTAGE_UNKNOWN,
};

struct space {
    bool under_way, failed;
    struct job job;
    uint64_t look_at; /* when the next measurement is due */
    uint64_t seen_at; /* when the last measurement was taken */
    uint64_t reserve; /* with fewer free bytes, the data may not grow */
    struct space_look found;
    uint64_t free; /* free bytes, minus those that the state has yet to write */
    uint64_t lent; /* further bytes that a client's snapshot gives back when the node needs them */
    bool lacks_inodes;
    enum shortage shortage;
    bool alarm, snapshot_alarm;
    uint64_t incoming_bytes; /* the announced size of the last incoming state */
    /* Until this host time, an incoming state that does not fit is refused. Set after an incoming
     * state has filled the disk. */
    uint64_t snapshot_checked_until;
    struct {
        uint64_t full;   /* the ballast's target size */
        uint64_t wanted; /* the size to which the next job grows the ballast */
        uint64_t last;   /* its size at the last check */
        bool used;       /* the use of the ballast has been logged */
        bool asked;      /* a write waits for space */
        int result;
    } ballast;
};

/* Durations are in ms. */
struct slow_disk {
    uint64_t limit;    /* a longer wait is a stall */
    uint64_t interval; /* between checks */
    uint64_t checked_at;
    uint64_t ages[LANE_COUNT]; /* the ages of the jobs that were running at checked_at */
    bool slow;                 /* the alarm is raised */
    uint64_t stalled_at;       /* the time of the last check that found a stall */
    uint64_t worst;            /* the longest recent stall */
    uint64_t worst_at;         /* when `worst` was measured */
    uint64_t latest;           /* the length of the stall that was found at stalled_at */
    /* When the disk was probed; 0 if it has not been probed since the last stall. */
    uint64_t probed_at;
};

struct merge {
    struct state_backlog backlog;               /* as of the last job that changed it */
    uint64_t first_applied_at, last_applied_at; /* of the active table */
    uint64_t busy_until;          /* the end of MERGE_BUSY, unless writes pause earlier */
    uint64_t steady_until;        /* the same for MERGE_STEADY */
    uint64_t deadline;            /* for the next merge_advance() */
    struct retry retry;           /* for a flush that found the disk full */
    uint64_t scratch_retry_at;    /* when to retry a merge that lacked space; 0 if there is none */
    enum merge_mode checked_mode; /* the mode of the last merge step */
    unsigned steps_since_flush;
    unsigned small_flushes; /* how many flushes in a row were of small tables */
    bool has_changes;       /* the active table has more than barriers and checkpoints */
    unsigned early_percent; /* the active table is flushed this many percent before it is full */
    uint64_t microseconds;  /* the total duration of all steps */
    bool has_grown;         /* the heap has grown since it was last trimmed */

    bool under_way; /* a step has started */
    bool running;   /* the step has been prepared */
    struct state_step_options options;
    uint64_t start_weight; /* the weight of the active table when the step was prepared */
    uint64_t expected;     /* about how many bytes the step writes */
    struct job job;
    struct {
        bool trims;
        uint64_t microseconds;
        int result;
        struct state_backlog backlog;
        struct space_look look;
    } step;
};

/* The compaction of the log. */
struct compaction {
    bool under_way;
    bool awaits_merge; /* the compaction waits until the state is flushed up to the mark */
    struct job job;
    struct log_mark mark;
    uint64_t keep_from, first_index;
    uint64_t begun;
    struct retry retry;
    int result;
    uint64_t entries, bytes; /* applied since the last compaction began */
    uint64_t covered_bytes;  /* applied between the last completed compaction and this one */
    struct {
        uint64_t count, index, duration_ms, bytes;
    } stats;
};

/* The switch to a staged state. */
struct install {
    bool under_way;
    bool identified; /* the cluster id is written */
    bool switched;   /* the state is in place; the log has yet to be reset */
    bool reset_put;  /* the reset is in the log's buffer */
    bool drops_log;  /* space is short, so the old log cannot wait for the next compaction */
    struct job job;
    struct stage *stage;
    uint64_t number; /* the number of the stream that delivered the staged state */
    const struct log_mark *mark;
    int result;
    struct failure failure;
    struct kv_access *access; /* of the new state */
    struct retry retry;
};

struct measure {
    bool under_way;
    struct job job;
    /* Statistics for the metrics. A scrape does not wait for a slow lane, so it reads a copy that
     * no job writes. */
    struct {
        struct log_store_stats log;
        struct state_stats state;
    } next, last;
    bool has_last;
    struct histogram write_latency; /* of writes to the log, in microseconds */
};

struct saved_commit {
    struct log_position taken; /* the last position that was given to the log lane */
    uint64_t due_at;           /* when to save a newer position; 0 if there is no newer one */
    bool in_flight;

    struct job job;
    struct log_position saving;
    int result;
};

struct storage {
    struct node *node;
    struct job persist_job, apply_job;

    struct member_write write;
    struct log_position write_committed;
    int write_result;
    struct space_look write_look;
    uint64_t write_submitted_at, write_microseconds;
    bool write_put;       /* the write is in the log's buffer; only the flush is left */
    bool write_overtaken; /* its entries precede a state that is being installed */
    struct retry write_retry;

    /* A batch of entries is applied in parts, one for each job. */
    uint64_t apply_first;
    const struct log_entry *apply_entries;
    size_t apply_count;                  /* entries in the batch */
    size_t apply_done;                   /* entries applied so far */
    size_t apply_part;                   /* entries in this part */
    uint64_t apply_weight_max;           /* the weight limit of one part; see state_weight() */
    struct state_backlog apply_backlog;  /* after this part */
    struct history_extent apply_history; /* after this part */
    struct space_look apply_look;
    struct kv_changes apply_changes; /* of this part, for watches */
    bool apply_wants_changes, apply_awaited;
    uint64_t apply_pin; /* for kv_retain_from() */
    int apply_result;   /* -EAGAIN: the part is not applied yet */
    bool apply_held;    /* applying is paused, because a merge is behind */
    /* The two buffers are used alternately, because the next batch may start while the results of
     * the previous one are being delivered. */
    struct apply_results {
        struct kv_result *items;
        size_t capacity;
    } apply_results[2];
    unsigned apply_turn;

    struct merge merge;
    struct compaction compaction;
    struct install install;
    struct job log_removal; /* follows an installation; zeroed unless it is under way */
    struct saved_commit saved_commit;
    struct space space;
    struct data_quota quota;
    struct slow_disk slow_disk;
    struct scrubbing scrubbing;
    struct measure measure;
    struct node_history history;
    struct wall_time wall_time;

    /* What storage needs to know of transfers. */
    uint64_t staging_not_before; /* set after an incoming state did not fit on the disk */
    bool (*is_staging)(const struct node *node);
    uint64_t (*log_needed_from)(const struct node *node);
};

/* storage.c. The functions with `data` implement struct member_effects. */
void storage_init(struct node *node);
void storage_persist(void *data, const struct member_write *write);
void storage_apply(void *data, uint64_t first_index, const struct log_entry *entries, size_t count);
void storage_load(void *data, uint64_t first_index, size_t count, size_t max_bytes,
                  uint64_t cookie);
void storage_tick(struct node *node);
uint64_t storage_deadline(const struct node *node);
/* Whether a write, an apply, an install or a log compaction waits for space or for a merge. */
bool storage_waits(const struct node *node);
/* Schedules the retry of a flush that found no space, and logs the start and the end of the
 * wait. */
void storage_note_flush(struct node *node, int result);
/* Continues applying if the merge has caught up. */
void storage_resume_apply(struct node *node);
/* Drops the entries of a waiting write that are not in the log's buffer yet. Call it when the log
 * is reset. */
void storage_overtake(struct node *node);
void storage_deinit(struct node *node);

/* merge.c */
/* Whether applying must wait for the merge. */
bool merge_holds_applies(const struct node *node);
void merge_note_applied(struct node *node, const struct state_backlog *backlog);
void merge_advance(struct node *node);
uint64_t merge_deadline(const struct node *node);
bool merge_busy(const struct node *node);
/* Returns the bytes that the current step has written, and their estimated total. Returns false if
 * no step is running. */
bool merge_progress(const struct node *node, uint64_t *ret_done, uint64_t *ret_total);

/* compaction.c */
/* Sets the counters after a start or an install: the index of the log's mark, and how much was
 * applied after it. */
void compaction_begin(struct node *node, uint64_t mark_index, uint64_t entries, uint64_t bytes);
/* Counts applied entries. Call compaction_start_if_due() once the member knows of them. */
void compaction_count(struct node *node, const struct log_entry *entries, size_t count);
void compaction_start_if_due(struct node *node);
void compaction_start(struct node *node);
/* Continues a log compaction if the flush that it waits for has ended. */
void compaction_resume(struct node *node);
void compaction_tick(struct node *node);
uint64_t compaction_deadline(const struct node *node);
bool compaction_busy(const struct node *node);
void compaction_deinit(struct node *node);

/* lineage_file.c */
/* Reads the saved lineage of this cluster and member into `ret`. An id of 0 matches any id. Returns
 * 0, or a negative errno and leaves `ret` empty. */
[[nodiscard]] int lineage_file_read(const char *directory, uint64_t cluster_id, uint64_t member_id,
                                    struct buffer *ret);
/* Implements member_effects.save_lineage(). */
void lineage_file_save(void *data, struct bytes lineage);

/* log_tail.c */
/* Returns the last entry that is not known to be committed and may restrict reads, or 0. If the log
 * cannot be read, returns `last_index`. It blocks, so call it only while the node opens. */
uint64_t log_tail_find_restriction(struct node *node, uint64_t last_index);

/* saved_commit.c */
/* Returns the commit position to save with a write to the log. The write must pass it to
 * log_store_set_committed(). */
struct log_position saved_commit_take(struct node *node);
void saved_commit_tick(struct node *node);
void saved_commit_flush(struct node *node);
uint64_t saved_commit_deadline(const struct node *node);
bool saved_commit_busy(const struct node *node);

/* install.c */
/* Starts to install `stage`, a completely received state, and takes ownership of it. `number`
 * identifies the stream that delivered it. */
void install_start(struct node *node, const struct log_mark *mark, struct stage *stage,
                   uint64_t number);
void install_advance(struct node *node);
uint64_t install_deadline(const struct node *node);
bool install_busy(const struct node *node);
void install_deinit(struct node *node);

/* space.c */
void space_init(struct node *node);
/* Updates the alarm and the member's capacity after a wait for space has begun or ended. */
void space_update(struct node *node);
/* Returns why a write has failed with ENOSPC, as words that follow "The disk" in a message, such as
 * "is full". */
const char *space_explain(const struct node *node);
/* Whether the next write should measure the free space. */
bool space_wants_look(const struct node *node);
/* Measures the free space, on any lane. space_seen() takes the result on the loop thread. */
struct space_look space_look(const struct node *node);
void space_seen(struct node *node, struct space_look look);
/* The free bytes that puts may not use: ReserveBytes=, or more if ending a large lease needs more
 * space. */
uint64_t space_reserved(const struct node *node);
/* Bytes that the state may grow by; UINT64_MAX if the free space is unknown. */
uint64_t space_room(const struct node *node);
void space_set_ballast(struct node *node, uint64_t size);
/* Reduces a limit on the size of the log if the disk is nearly full. */
uint64_t space_for_log(const struct node *node, uint64_t limit);
/* Returns the weight at which a table of the state counts as full. It is lower if there is little
 * space for merging. */
uint64_t space_for_table(const struct node *node);
void space_tick(struct node *node);
uint64_t space_deadline(const struct node *node);
bool space_busy(const struct node *node);

/* snapshot_space.c */
/* Raises or clears the alarm that a second copy of the state would not fit. */
void snapshot_space_check(struct node *node);
/* Reports that an incoming state has filled the disk. */
void snapshot_space_exhausted(struct node *node);
/* Whether to try receiving a state of about `bytes` bytes. If not, logs the refusal. */
bool snapshot_space_admits(struct node *node, uint64_t index, uint64_t bytes);

/* slow_disk.c */
void slow_disk_init(struct node *node, uint64_t election_timeout, uint64_t heartbeat);
/* Measures stalls of the disk. Call it in each turn of the loop, before the member is flushed. */
void slow_disk_check(struct node *node);
uint64_t slow_disk_deadline(const struct node *node);

/* measure.c. The functions with `data` implement struct service_node. */
void measure_start(void *data);
void measure_add(void *data, struct statistics *statistics);
bool measure_busy(const struct node *node);
