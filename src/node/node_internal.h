/* What the files of a node share. Nobody else includes this. */
#pragma once

#include "base/attempts.h"
#include "base/check.h"
#include "base/histogram.h"
#include "base/journal.h"
#include "base/memory.h"
#include "kv/kv.h"
#include "node/storage/history.h"
#include "node/node.h"
#include "node/core/retry.h"
#include "node/storage/scrubbing.h"
#include "node/storage/wall_time.h"
#include "raft/configuration.h"
#include "raft/effects.h"
#include "service/watch/watcher.h"
#include "store/fs/directory.h"
#include "store/log/log.h"
#include "store/state/maintenance.h"
#include "store/state/snapshot.h"
#include "store/state/stage.h"
#include "store/state/state.h"

enum {
    KNOWN_MEMBERS_MAX = 256,
    COPIES_KNOWN = 4, /* of one member's data directory, the last ones that were found */
    STREAMS_MAX = 2,
    STREAM_WINDOW = 16,                  /* chunks of a state that are kept, on either side, */
    STREAM_BYTES_MAX = 4 * 1024 * 1024,  /* and of how many bytes; the sender ... */
    STAGING_BYTES_MAX = 8 * 1024 * 1024, /* ... and the receiver; another chunk may come on top */
};

/* A member that said hello: what must not go backwards, and which cluster it spoke for. */
struct known_member {
    uint64_t id;
    uint64_t incarnation;
    uint64_t run; /* the number of that start; 0: unknown */
    uint64_t cluster_id;
    uint32_t protocol;        /* the newest that it speaks */
    uint64_t used;            /* host time */
    uint64_t last_forward_id; /* of what it has forwarded to this node in its run; 0: nothing yet */
    bool forwards_forgotten;  /* it may have: its place here was another's for a while */
    char peer_address[ADDRESS_MAX + 1];
    bool ended; /* that run is not there any more, whatever its links look like */
    uint64_t copies[COPIES_KNOWN]; /* runs on copies of its data directory; 0: none */
    unsigned copy_count;
};

/* One compaction under way, or what the last ones came to (compaction.c). */
struct compaction {
    bool under_way;
    bool awaits_merge; /* of what its mark names */
    struct job job;
    struct log_mark mark;
    uint64_t keep_from, first_index;
    uint64_t begun; /* host time */
    struct retry retry;
    int result;
    uint64_t entries, bytes; /* applied since the last one began */
    uint64_t covered_bytes;  /* applied between the last one that was completed and this one */
    struct {
        uint64_t count, index, duration_ms, bytes;
    } stats;
};

/* One chunk of a stream, kept until it has arrived. */
struct part {
    struct buffer chunk;
    uint64_t sequence;
    bool last;
};

enum stream_phase {
    STREAM_UNUSED,
    STREAM_OPENING, /* the snapshot is being begun on the state lane */
    STREAM_SENDING, /* chunks are made, sent and acknowledged */
    STREAM_STAGED,  /* all has arrived; raft's InstallSnapshot is said until it is installed */
    STREAM_CLOSING, /* the snapshot is being ended on the state lane */
};

/* How far a state has come on its way (progress.c). */
struct progress {
    uint64_t bytes, total; /* that have arrived; about how many there are */
    uint64_t begun, said;  /* host times; the latter in the journal, last */
};

/* The state on its way to one follower (streams.c). */
struct stream {
    struct node *node;
    enum stream_phase phase;
    uint64_t number; /* random, never 0 */
    uint64_t to;
    bool with_history;
    struct snapshot *snapshot;
    struct log_mark mark;
    struct job job;
    bool job_under_way, abandoned;
    int result;
    struct part window[STREAM_WINDOW]; /* at sequence % STREAM_WINDOW */
    uint64_t made, sent, arrived;      /* sequences up to which that is so */
    bool all_made;
    size_t window_bytes;
    struct progress progress;
    uint64_t last_heard, last_sent;
    uint64_t resend_after; /* ms without an acknowledgement */
    uint64_t asked;        /* whether what is staged is still there */
};

/* A state that arrives from the leader (staging.c). */
struct staging {
    uint64_t number; /* of the stream; 0: none */
    uint64_t from;
    char from_name[MEMBER_NAME_MAX + 1]; /* as the configuration says that comes with it */
    struct stage *stage;
    struct snapshot_header header;
    uint64_t ballast; /* bytes that there were before */
    struct part queue[STREAM_WINDOW];
    uint64_t received, staged; /* sequences up to which that is so */
    bool all_received;         /* there is none behind the last one */
    struct job job;
    bool job_under_way, complete, abandoned;
    int result;
    struct failure failure;
    struct progress progress;
    uint64_t last_heard;
};

/* A place is free for others once its end was asked for; as many may be closing besides. */
enum { BACKUP_PLACES = 2 * BACKUPS_MAX };

/* A state that a client reads (backups.c). */
struct backup {
    struct node *node;
    uint64_t token; /* 0: unused */
    uint64_t cluster_id, index;
    struct snapshot *snapshot; /* NULL once the last chunk was made */
    struct job job;
    bool job_under_way, ended;
    int result;
    struct buffer header, chunk; /* the chunk: the last one that was made, */
    uint64_t sequence;           /* of this number */
    bool last;
    bool known;               /* a client was told of it */
    uint64_t begun, advanced; /* host times; the latter when a further chunk was made */
    uint64_t taken, total;    /* bytes of the chunks made so far, and about how many there are */
};

/* The switch to a staged state (install.c). */
struct install {
    bool under_way;
    bool identified; /* the cluster id is written, */
    bool switched;   /* and the state is in place: only the log is left to be emptied ... */
    bool reset_put;  /* ... and that is in its buffer */
    struct job job;
    struct stage *stage;
    uint64_t number; /* of the stream that brought it */
    const struct log_mark *mark;
    int result;
    struct failure failure;
    struct kv_access *access; /* of the new state */
    struct retry retry;
};

/* The free space as a lane has seen it. */
struct space_look {
    bool wanted; /* false: it is left out */
    int result;
    uint64_t free;
    bool lacks_inodes;
};

/* Why the alarm no-space is raised. */
enum shortage {
    SHORTAGE_NONE,
    SHORTAGE_LOW,    /* less than the reserve is free, and nothing has failed yet */
    SHORTAGE_SPACE,  /* this and the following: a write has failed, and waits */
    SHORTAGE_INODES,
    SHORTAGE_QUOTA,
    SHORTAGE_UNKNOWN,
};

/* The room on the disk (space.c). */
struct space {
    bool under_way, failed;
    struct job job;
    uint64_t look_at; /* host time */
    uint64_t seen_at; /* host time of the last look */
    uint64_t reserve; /* bytes below which there is no room for what grows */
    struct space_look found;
    uint64_t free; /* bytes on the disk that nothing is on its way to */
    bool lacks_inodes;
    enum shortage shortage;
    bool alarm, snapshot_alarm;
    uint64_t incoming_bytes; /* the announced size of the last incoming state */
    uint64_t snapshot_doubted_until; /* host time; an incoming state has filled the disk */
    struct {
        uint64_t full;    /* the size that it should have */
        uint64_t wanted;  /* and to which it is to grow now */
        uint64_t last;    /* and had, as far as the journal knows */
        bool used, asked; /* less than it had, says the journal; something found no space */
        int result;
    } ballast;
};

/* How fast the disk responds (slow_disk.c). Durations are in ms, and times are the host's. */
struct slow_disk {
    uint64_t limit;    /* a longer wait is a stall */
    uint64_t interval; /* between checks */
    uint64_t checked_at;
    uint64_t ages[LANE_COUNT]; /* of the jobs that were running then */
    bool slow;                 /* the alarm is raised */
    uint64_t stalled_at;       /* the last check that found a stall */
    uint64_t worst, worst_at;  /* the longest recent stall */
    uint64_t probed_at;        /* 0: not since the last stall */
};

/* How a node announces itself (announce.c). */
struct announcement {
    char join[JOIN_ADDRESSES_MAX][ADDRESS_MAX + 1]; /* whom to ask while in no cluster */
    unsigned join_count;
    bool misplaced;                       /* the newest configuration has other addresses */
    uint64_t begun, patience;             /* host time, ms: how long to do without a leader */
    bool under_way, followed;             /* followed: whom the last answer named is being told */
    uint64_t next_at;                     /* host time */
    unsigned unreached;                   /* attempts in a row that nobody answered */
    unsigned turn;                        /* whose it is to be told */
    char leader_address[ADDRESS_MAX + 1]; /* who is to be told next; empty: whose turn it is */
    char said[512];                       /* to the journal, last */
};

/* What became of the moves of a member to an address that have failed. */
struct failed_move {
    uint64_t id; /* 0: the place is free */
    char peer_address[ADDRESS_MAX + 1];
    struct failure failure; /* of the last one */
    struct attempts attempts;
    uint64_t silent_until; /* host time; in the journal */
};

/* What a leader does about nodes that announce themselves (answers.c). */
struct answers {
    struct change move; /* of another member, or of this one */
    bool moving;
    struct failed_move failed[MEMBERS_MAX];

    /* The removed member that asked last, in which of its runs; and whether a majority has
     * confirmed since, in this term, that this node leads. */
    uint64_t member_id, incarnation, term;
    bool confirming;
    struct proposal barrier;
    uint64_t confirmed_until; /* host time */
};

/* What a removed member writes to its disk (removal.c). */
struct removal {
    bool writing;
    struct job job;
    uint64_t index; /* of the configuration, as the identity says it or is to say it */
    int result;
};

/* The last run of a member that an earlier run of this node has met. */
struct past_run {
    uint64_t id, incarnation, run;
    uint32_t protocol; /* 0: not recorded */
};

/* What is kept of them on the disk (runs.c). */
struct runs {
    struct past_run past[MEMBERS_MAX]; /* as a start has found it */
    size_t count;
    char *text; /* the file's content, as it was read or written last */
    bool writing;
    struct job job;
    int result;
};

/* Nodes that run on copies of a data directory (copies.c). */
struct copies {
    bool abstains;  /* from elections */
    bool undecided; /* whether this node is one: it takes part in nothing yet */
    bool asking;
    uint64_t ask_at;   /* host time */
    bool found, noted; /* it is one; that is on the disk */
    struct job job;
    int result;

    /* Whether the last known run of a member is there, as another one wants to follow it. */
    bool examining;
    uint64_t examine_at; /* host time */
    uint64_t examined_id, examined_run;
};

/* Whether Bootstrap= has created a cluster in place of a member of another (second_cluster.c). */
struct second_cluster {
    uint64_t new_until;   /* host time; 0 unless the cluster was created in this run */
    uint64_t original_id; /* of the other cluster; 0: none was found */
    bool recorded;        /* the attempt to write that to the disk has ended */
    struct job job;
    int result;
};

/* What somebody asked to know in numbers (measure.c). */
struct measure {
    bool under_way;
    struct job job;
    /* A scrape does not wait for a slow lane, so it reads a copy that no job writes. */
    struct {
        struct log_store_stats log;
        struct state_stats state;
    } next, last;
    bool has_last;
    struct histogram write_latency; /* us, of a write to the log */
};

/* Flushes and merges of the state (merge.c). Times are the host's. */
struct merge {
    struct state_backlog backlog;               /* as of the last job that changed it */
    uint64_t first_applied_at, last_applied_at; /* of the active table */
    uint64_t busy_until;                        /* tables fill up quickly */
    uint64_t deadline;            /* when merge_advance() is to be called at the latest */
    struct retry retry;           /* of a flush */
    uint64_t scratch_retry_at;    /* of a merge; 0: none lacks space */
    enum merge_mode checked_mode; /* of the last merge step */
    unsigned steps_since_flush;
    unsigned early_percent; /* the active table is flushed when it lacks this much of being full */
    uint64_t microseconds;  /* of all steps */
    bool has_grown;         /* the memory, since it was last given back */

    bool under_way, running; /* a step is; it has been prepared */
    struct state_step_options options;
    uint64_t start_weight; /* of the active table when it was prepared */
    uint64_t expected;     /* about how many bytes it writes */
    struct job job;
    struct {
        bool trims;
        uint64_t microseconds;
        int result;
        struct state_backlog backlog;
        struct space_look look;
    } step;
};

struct node {
    struct host *host;
    struct identity identity;
    struct directory directory;
    struct log_store *log;
    struct state *state;
    struct member *member;
    struct service *service;
    struct service_node service_node;
    struct member_effects effects;
    bool changed; /* the service has not been told yet */

    /* storage.c */
    struct job persist_job, apply_job;
    struct member_write write;
    int write_result;
    struct space_look write_look;
    uint64_t write_microseconds; /* how long it took */
    bool write_put; /* everything of the write is in the log's buffer: only the flush is left */
    bool write_overtaken; /* its entries are of the log before a state that is being installed */
    struct retry write_retry;
    uint64_t apply_first;
    const struct log_entry *apply_entries;
    size_t apply_count, apply_done, apply_part; /* all; applied; by the job under way */
    uint64_t apply_weight_max;                  /* of that part, see state_weight() */
    struct state_backlog apply_backlog;         /* after it */
    struct space_look apply_look;
    struct kv_changes apply_changes; /* of that part, for watches */
    bool apply_wants_changes;
    uint64_t apply_pin;              /* for kv_pin_events() */
    struct history_extent apply_history; /* after that part */
    int apply_result;
    bool apply_held; /* while a merge is behind */
    /* In turn: the next batch may be under way while the last one's results are handed on. */
    struct apply_results {
        struct kv_result *items;
        size_t capacity;
    } apply_results[2];
    unsigned apply_turn;

    struct merge merge;                   /* merge.c */
    struct compaction compaction;         /* compaction.c */
    struct stream streams[STREAMS_MAX];   /* streams.c */
    uint64_t streams_not_before;          /* host time; the history could not be read */
    struct backup backups[BACKUP_PLACES]; /* backups.c */
    uint64_t staging_not_before;          /* host time; the disk was full */
    struct staging staging;               /* staging.c */
    struct node_history history;
    struct scrubbing scrubbing;
    struct wall_time wall_time;
    struct install install;           /* install.c */
    struct space space;               /* space.c */
    struct slow_disk slow_disk;       /* slow_disk.c */
    struct measure measure;           /* measure.c */
    struct announcement announcement; /* announce.c */
    struct answers answers;           /* answers.c */
    struct removal removal;           /* removal.c */
    struct copies copies;             /* copies.c */
    struct second_cluster second;     /* second_cluster.c */
    struct runs runs;                 /* runs.c */
    struct {
        uint64_t snapshot_entries, snapshot_bytes, trailing_entries, trailing_bytes;
        uint64_t table_bytes;
        size_t chunk_bytes, state_file_bytes;
    } limits;
    enum join_policy allow_join;

    /* doors.c */
    struct known_member known[KNOWN_MEMBERS_MAX];
    size_t known_count;
    uint32_t common_protocol;    /* of the peers */
    uint64_t common_protocol_of; /* which member_peers_version(); 0: to be found anew */
    bool cluster_unwritten;      /* the log lane's: the cluster's id found no space */
    uint64_t peers_version;      /* of the peers that the host was told to dial */

    /* stop.c */
    bool stopping, stop_delayed;
    uint64_t stop_deadline;
    uint64_t farewell_until; /* host time; 0: the others have not been told */
    void (*stopped)(void *data);
    void *stopped_data;
    struct change transfer;
    bool transfer_under_way;
};

/* node.c */
/* Whether something is under way. Before node_close() that must have ended, unless it waits for
 * space or for a merge, and so is on no lane. */
bool node_is_busy(const struct node *node);
bool node_waits(const struct node *node);

/* storage.c */
void storage_init(struct node *node);
/* The effects of these names. */
void storage_persist(void *data, const struct member_write *write);
void storage_apply(void *data, uint64_t first_index, const struct log_entry *entries, size_t count);
void storage_load(void *data, uint64_t first_index, size_t count, size_t max_bytes,
                  uint64_t cookie);
void storage_tick(struct node *node);
uint64_t storage_deadline(const struct node *node);
/* Schedules the retry of a flush that found no space, and logs when that begins and ends. */
void storage_note_flush(struct node *node, int result);
/* Goes on with what a merge held, if it holds no longer. */
void storage_resume_apply(struct node *node);
/* The log begins anew: entries of a write that waits and is not in its buffer must not get there.
 */
void storage_overtake(struct node *node);
void storage_deinit(struct node *node);

/* space.c */
void space_init(struct node *node);
/* Something waits for space, or no longer. */
void space_update(struct node *node);
/* Why a write has failed with ENOSPC, to follow "The disk": for example "is full". */
const char *space_explain(const struct node *node);
/* On any lane; and what it has seen, on the loop. */
struct space_look space_look(const struct node *node);
/* Whether the next write is to look at the free space. */
bool space_wants_look(const struct node *node);
void space_seen(struct node *node, struct space_look look);
/* The free bytes that puts may not use: ReserveBytes=, or more with large leases. */
uint64_t space_reserved(const struct node *node);
/* The size that the ballast should have. */
void space_set_ballast(struct node *node, uint64_t size);
/* The limit, or what there is space for: logs are kept shorter on a disk that is nearly full. */
uint64_t space_for_log(const struct node *node, uint64_t limit);
/* The weight of a full table of the state: no more than there is space to merge. */
uint64_t space_for_table(const struct node *node);
void space_tick(struct node *node);
uint64_t space_deadline(const struct node *node);
bool space_busy(const struct node *node);

/* slow_disk.c */
void slow_disk_init(struct node *node, const struct node_options *options);
/* In each turn of the loop, before the member is flushed. */
void slow_disk_check(struct node *node);
uint64_t slow_disk_deadline(const struct node *node);

/* snapshot_space.c */
/* Raises or clears the alarm that a second copy of the state would not fit. */
void snapshot_space_check(struct node *node);
/* An incoming state has filled the disk. */
void snapshot_space_exhausted(struct node *node);
/* Whether to try receiving a state of about this size. Logs a refusal. */
bool snapshot_space_admits(struct node *node, uint64_t index, uint64_t bytes);

/* merge.c */

/* No more may be applied until the merge has come further. */
bool merge_holds_applies(const struct node *node);
void merge_note_applied(struct node *node, const struct state_backlog *backlog);
/* At the end of each turn of the loop. */
void merge_advance(struct node *node);
/* Bytes that the running step has written, of about how many. False: none is running. */
bool merge_progress(const struct node *node, uint64_t *ret_done, uint64_t *ret_total);

/* compaction.c */
/* A mark at this index is in the log, from an earlier run or an installed state; so much behind it
 * was applied since. */
void compaction_begin(struct node *node, uint64_t mark_index, uint64_t entries, uint64_t bytes);
void compaction_start(struct node *node);
/* Goes on with one that waits for a merge, if that has ended. */
void compaction_resume(struct node *node);
void compaction_tick(struct node *node);
uint64_t compaction_deadline(const struct node *node);
/* Counts entries that were applied; when the member knows of it too, a compaction is due if there
 * are enough. */
void compaction_count(struct node *node, const struct log_entry *entries, size_t count);
void compaction_start_if_due(struct node *node);

/* streams.c */
void streams_want(void *data, uint64_t id); /* an effect */
void streams_receive_ack(struct node *node, uint64_t from, const Raftkv__V1__SnapshotAck *ack);
void streams_advance(struct node *node);
uint64_t streams_deadline(const struct node *node);
/* The first index that must stay in the log for a stream under way; UINT64_MAX: none. */
uint64_t streams_keep_from(const struct node *node);
bool streams_busy(const struct node *node);
void streams_deinit(struct node *node);

/* staging.c */
/* Takes the chunk out of the message when it has a use for it. */
void staging_receive(struct node *node, uint64_t from, Raftkv__V1__SnapshotPart *part);
void staging_advance(struct node *node);
uint64_t staging_deadline(const struct node *node);
bool staging_busy(const struct node *node);
/* Hands the finished stage over, to be installed, and the number of the stream that brought it. */
struct stage *staging_take(struct node *node, uint64_t *ret_number);
void staging_deinit(struct node *node);

/* progress.c */
struct progress progress_begin(const struct node *node, uint64_t total);
/* For a status, of the caller; `other` is the name of the member on the other side. */
Raftkv__V1__SnapshotProgress *progress_describe(const struct node *node,
                                                const struct progress *progress, const char *other);
/* Says it in the journal, if it was not said a moment ago: what is under way, with which member. */
void progress_say(const struct node *node, struct progress *progress, const char *what,
                  uint64_t index, const char *other);

/* install.c */
void install_start(void *data, const struct log_mark *mark); /* an effect */
void install_advance(struct node *node);
uint64_t install_deadline(const struct node *node);

/* events.c: adds the fields of a message in the journal: the term, the cluster, an index (0: none)
 * and the name of the member that it is about (NULL: none). */
void node_event(struct journal_event *event, const struct node *node, uint64_t index,
                const char *about);
/* Ends the process: what can't be done, and the negative errno. */
void node_fatal(struct node *node, const char *what, int error);
/* The same of the state, of which Berkeley DB may have said more. */
void node_state_fatal(struct node *node, const char *what, int error);

/* backups.c: as struct service_node says */
int backups_read(void *data, uint64_t *token, uint64_t sequence, struct failure *failure);
int backups_end(void *data, uint64_t token, struct failure *failure);
void backups_tick(struct node *node);
uint64_t backups_deadline(const struct node *node);
bool backups_busy(const struct node *node);
void backups_deinit(struct node *node);

/* status.c: what the service asks of the node */
void status_compact(void *data);
bool status_compacting(void *data, uint64_t *ret_done, uint64_t *ret_total);
void status_state_failed(void *data, int error);
void status_fill(void *data, Raftkv__V1__MemberStatus *status);

/* measure.c: as struct service_node says */
void measure_start(void *data);
void measure_add(void *data, struct statistics *statistics);

/* announce.c */
void announce_init(struct node *node, const char *join, uint64_t election_timeout);
/* By the newest configuration known here. */
void announce_update_peers(struct node *node, const struct configuration *peers);
void announce_tick(struct node *node);
uint64_t announce_deadline(const struct node *node);

/* answers.c */
/* As serving leader: moves a member to where it is, unless another one is being moved. */
void answers_move(struct node *node, const struct identity *mover);

/* removal.c */
void removal_begin(const struct node *node);
/* Remembers that this member was told of its removal. */
void removal_note(struct node *node);

/* runs.c */
void runs_load(struct node *node);
/* NULL: none is known of before this start. */
const struct past_run *runs_past(const struct node *node, uint64_t id);
/* A member was met in another run, or the members have changed. */
void runs_note(struct node *node);
/* On the background lane. */
bool runs_file_is_missing(const struct node *node);
void runs_write_again(struct node *node);
void runs_deinit(struct node *node);

/* copies.c */
/* Before anything is sent to others. */
void copies_begin(struct node *node);
/* The configuration may have changed. */
void copies_update(struct node *node);
void copies_tick(struct node *node);
uint64_t copies_deadline(const struct node *node);
/* Whether this identity continues the last known run of its member, and that one has ended. 0, or a
 * positive code: ERROR_BUSY if that is not known yet, ERROR_ALREADY_EXISTS if it does not. */
int copies_check(struct node *node, const struct identity *from, struct failure *failure);
/* This node runs on a copy, as this sentence says. */
void copies_found(struct node *node, const char *why);

/* second_cluster.c */
/* Bootstrap= has just created this node's cluster. */
void second_cluster_suspect(struct node *node);

/* known.c */
/* What is known of a member that said hello; NULL: nothing. */
struct known_member *known_find(struct node *node, uint64_t id);
/* Remembers a hello, in the place of the one heard longest ago when the table is full. */
void known_remember(struct node *node, const struct identity *from);
/* The cluster for which a member spoke in its hello; 0: none known. */
uint64_t known_cluster_of(const struct node *node, uint64_t member_id);
/* The newest version of the peers' protocol that all members speak, as they said when they were
 * met; 0: not all were. */
uint32_t known_common_protocol(void *data);
uint32_t known_member_protocol(void *data, uint64_t member_id);

/* doors.c */
/* What must be true of every identity that another node claims. */
int doors_check_identity(struct node *node, const struct identity *from, struct failure *failure);
void doors_adopt(struct node *node, uint64_t from);
/* Before anything of the cluster is written, on the log lane: its id, if that found no space so
 * far.
 */
int doors_write_cluster(struct node *node);
/* Tells the members that this node takes no requests any more. */
void doors_say_farewell(struct node *node);
/* Whether nothing waits to be sent to them. */
bool doors_all_sent(const struct node *node);

/* stop.c */
void stop_advance(struct node *node);
uint64_t stop_deadline(const struct node *node);
