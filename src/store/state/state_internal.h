/* What the parts of the state share among themselves. Nobody else includes this. */
#pragma once

#include "store/state/history.h"
#include "store/state/state.h"

#include <db.h>
#include <pthread.h>
#include <stdatomic.h>

#include "base/memory.h"
#include "store/state/table.h"

/* What an administrator does with a node whose state can't be used. */
#define STATE_REJOIN                                                                          \
    "To rejoin: stop this node; run `raftkvctl remove-server NAME` on another one; move the " \
    "data directory away; start it; run `raftkvctl add-voter NAME ADDRESS`."

/* One file of the environment's own log. Small, so that what a checkpoint made needless goes soon.
 */
enum { STATE_LOG_FILE_SIZE = 8 * 1024 * 1024 };

/* Create revision, modify revision, version: before each value, little-endian. The top bit of the
 * version says that the lease (8) follows them. */
enum { STATE_RECORD_HEADER_SIZE = 24, STATE_RECORD_HEADER_SIZE_MAX = 32 };
#define STATE_RECORD_HAS_LEASE (1ULL << 63)

/* The names in `meta`. */
#define STATE_META_FORMAT "format"               /* version */
#define STATE_META_APPLIED "applied"             /* index, term */
#define STATE_META_CONFIGURATION "configuration" /* index, raft's encoding */
#define STATE_META_INSTALLED "installed"         /* index of the snapshot */
#define STATE_META_KEYS "keys"                   /* how many there are */
#define STATE_META_PROTOCOL "protocol"           /* see state_protocol() */
#define STATE_META_HISTORY "history"             /* the revisions of which all changes are known */
/* Begins the names of the pieces of the history. Behind all above, so that the pages of the tree
 * fill up. */
#define STATE_META_CHANGES "record"
/* Begins the names of the shared records, behind all others. */
#define STATE_META_SHARED "shared"

/* Begins the names of the directories in which snapshots keep records aside. */
#define STATE_ASIDE_PREFIX "aside-"

/* The files of the trees; how the one of the users' keys is made. */
#define STATE_KEYS "keys"
#define STATE_META "meta"
enum { STATE_PAGE_SIZE = 8192 };

/*
 * Versions of the state's format. The second one has transactions, leases and sessions, or has
 * applied some: what a raftkvd that does not know them must not open. A state gets it with the
 * first of them, so that until then a node can go back to the former release.
 */
enum {
    STATE_FORMAT = 1,
    STATE_FORMAT_OF_LEASES = 2,
    STATE_FORMAT_OF_USERS = 3,
    STATE_FORMAT_OF_LEASE_CHECKPOINTS = 4,
};

struct page_journal;
struct snapshot;

enum state_tree { STATE_TREE_KEYS, STATE_TREE_META };

/* The table that transactions change, and the one that is being merged. */
enum { STATE_ACTIVE, STATE_FROZEN, STATE_TABLES };

/* A record from this size on counts with its bytes when it is replaced; see state_weight(). */
enum { STATE_LARGE_RECORD = 512 };

/* What is known of a table beside its rows. */
struct table_notes {
    bool has_commits;
    uint64_t index;         /* applied by the last of them */
    uint64_t history_first; /* as that one has stated it */
    size_t history_added;   /* pieces */
    uint64_t replaced;      /* bytes, see state_weight() */
    uint64_t skipped;       /* deleted rows, by walks */
};

/* How far a merge has come. */
struct merge_place {
    const struct table_row *row; /* the next one */
    size_t rows_done;
    size_t history_to_remove; /* pieces at most, behind the last row */
};

struct state {
    char *directory;
    size_t cache_size; /* as the options said */
    uint32_t log_file_size;
    uint32_t journal_pages;
    char *environment_directory;
    struct page_journal *pages; /* what the environment writes to its trees goes through it */
    /* Held by a checkpoint on the background lane, and while another environment takes the place of
     * this one. */
    pthread_mutex_t environment_lock;
    DB_ENV *environment;
    DB *keys; /* the user's key: record */
    DB *meta; /* the names below: what is known about the state itself */

    struct table *tables[STATE_TABLES]; /* the frozen one is NULL between merges */
    struct table_notes active, frozen;
    bool merges_later;
    struct {
        DB_TXN *transaction;
        struct merge_place at;
    } merge;

    bool in_transaction, in_part;
    size_t part_savepoint;
    uint64_t key_count_before_part;

    uint64_t applied_index;
    uint64_t applied_term;
    uint64_t installed_index;
    _Atomic uint64_t merged_index;   /* the applied index of the trees */
    atomic_bool in_a_hurry;          /* until the end of a checkpoint */
    _Atomic uint64_t checkpoint_end; /* see state_checkpoint_end() */
    struct {
        _Atomic uint64_t bytes, unwritten, logged, in_tables;
    } room;                           /* see state_get_room() */
    _Atomic uint64_t logged_at_flush; /* room.logged at the last one of state_write_back() */

    uint64_t configuration_index;
    struct buffer configuration;
    uint64_t pending_configuration_index; /* of the open transaction; 0: not set in it */
    struct buffer pending_configuration;
    uint64_t pending_installed_index; /* the same */
    uint64_t key_count, pending_key_count;
    uint64_t history_first; /* see state_first_changes() */
    uint64_t pending_history_first;
    _Atomic uint32_t protocol;
    uint32_t pending_protocol;

    struct state_memory memory, lasting_memory; /* the state machine's */

    struct buffer record; /* a record on its way to disk */
    struct buffer key;    /* what was read last: capacity is what Berkeley DB may fill */
    struct buffer value;
    /* Of all of the record that state_read() has found last; 0: the next merge will not find it in
     * the tree. */
    size_t last_read_size;

    struct snapshot *snapshots; /* open ones */
    unsigned snapshots_opened;

    pthread_mutex_t message_lock; /* the lanes may fail at the same time */
    char message[256];            /* Berkeley DB's last message before a panic */
    bool panicked;                /* what the messages say */
};

/*
 * False: neither the state nor the one that was to take its place could be kept open. The node is
 * about to end, but what it had queued on the lanes still comes.
 */
static inline bool state_is_open(const struct state *state) {
    return state->meta; /* opened last, closed first */
}

static inline DB *state_tree_of(const struct state *state, enum state_tree tree) {
    return tree == STATE_TREE_KEYS ? state->keys : state->meta;
}

/* The negative errno for what Berkeley DB returned; DB_NOTFOUND becomes ERROR_NOT_FOUND. */
int state_error(int result);
/* The same for what needs pages in the cache: one that nothing can be written out of, because the
 * disk is full, says that it has no memory. */
int state_page_error(int result);

/* Berkeley DB's own handle, with its messages kept in *state. */
int state_create_environment(struct state *state, DB_ENV **ret);

/* Gives back what one large value made a buffer grow to; its content is gone then. */
static inline void state_shrink(struct buffer *buffer) {
    enum { KEPT = 256 * 1024 };

    if (buffer->capacity > KEPT)
        buffer_deinit(buffer);
}

/* state.c, state_environment.c */

/* The cache of an environment that is open, set before DB_ENV->open. */
int state_set_cache(DB_ENV *environment, size_t size);
/* Whether checkpoints take their time, as they do from the start, or hurry. */
int state_spread_checkpoints(DB_ENV *environment, bool spread);
/* Opens what state->environment_directory names, as at a start; `new` when no state was completed
 * there yet. */
int state_open_environment(struct state *state, bool new, struct failure *failure);
/* Closes it without a checkpoint, and forgets what was known of it. False when it has panicked: it
 * can only be abandoned then. */
bool state_close_environment(struct state *state);
/* Opens the environment of a state that is being made in directory/name, which is not the current
 * one. When that fails, the message is Berkeley DB's, as of state_last_message(). */
int state_open_staged(struct state **ret, const char *directory, const char *name,
                      char *ret_message, size_t size);
/*
 * Opens what was made there once as it will be when it is the current one, and closes it. What that
 * writes has its space from then on, so that there is no lack of it when the old state is gone.
 */
int state_try_staged(const char *directory, const char *name, char *ret_message, size_t size);

/* state_read.c */

/* A record from the bytes on disk, into which it points. -EIO when they are too few. */
int state_decode_record(struct bytes data, struct state_record *ret);
/* state_hash() over a walk: the start, and the step for each record, the shared ones last. */
uint64_t state_hash_begin(const struct state *state);
uint64_t state_hash_add(uint64_t hash, const uint8_t *key, size_t key_size,
                        const struct state_record *record);
uint64_t state_hash_add_shared(uint64_t hash, struct bytes name, struct bytes data);

/* state_shared.c */

/* The key of a shared record in `meta`. */
struct state_shared_key {
    uint8_t data[sizeof STATE_META_SHARED - 1 + SHARED_NAME_MAX];
    size_t size;
};
void state_encode_shared_name(struct bytes name, struct state_shared_key *ret);
/* The name from the key, into which it points. False: it is no shared record's. */
bool state_decode_shared_name(struct bytes key, struct bytes *ret);

/* state_transaction.c */

/* A record as it is on disk; replaces what the buffer holds. */
void state_encode_record(const struct state_record *record, struct buffer *ret);

/* Change a key or a shared record, in the open transaction. What is removed is there, and has that
 * size. */
int state_write(struct state *state, enum state_tree tree, struct bytes key, struct bytes value);
int state_remove(struct state *state, enum state_tree tree, struct bytes key, size_t size);
/* ERROR_NOT_FOUND when it is not there. */
int state_remove_if_there(struct state *state, enum state_tree tree, struct bytes key);

/* Puts numbers, little-endian, and then bytes, under a name in `meta`. */
void state_write_meta(struct state *state, const char *name, const uint64_t *numbers, size_t count,
                      const struct buffer *rest);

/* For a state whose keys were put around state_put(); in a transaction. */
void state_set_key_count(struct state *state, uint64_t count);

/* state_shared.c */

/* Something was undone: frees what state_memory() has. */
void state_forget(struct state *state);
/* And what state_lasting_memory() has. */
void state_forget_all(struct state *state);

/* state_merge.c */

/* Forgets what is not in the trees, as a crash does. */
void state_drop_backlog(struct state *state);

/* state_history.c */

/* How many old pieces the merge of the frozen table may remove. */
size_t state_history_share(const struct state *state);
/* Removes `count` of them at most, and takes that from the share, which becomes 0 when there are no
 * more. */
int state_remove_history(struct state *state, DB_TXN *step, size_t count, size_t *share);

/* state_space.c */

/* For state_get_room(): after each commit, and after each step of a merge. */
void state_measure_tables(struct state *state);
void state_measure_room(struct state *state);
/* What the state's own log has taken since it was made. */
uint64_t state_logged_now(struct state *state);

/* state_tail.c */

/*
 * Cuts off the torn tail of the environment's log, before recovery appends to it: zeroes what
 * follows the last valid record, and syncs. Changes nothing and fails when the log ends before what
 * a checkpoint has flushed.
 */
int state_cut_tail(struct state *state, struct failure *failure);
/* Makes durable where the environment's log ends at least. */
int state_write_flushed(struct state *state, uint32_t log_file, uint32_t log_offset);

/* state_current.c */

/* Reads `current`: the name of the environment's directory, malloc'd; -ENOENT when there is none.
 */
int state_read_current(const char *directory, char **ret_name, struct failure *failure);
int state_write_current(const char *directory, const char *name);
/* Makes directory/state-N with the lowest N above all that exist; its name, malloc'd. */
int state_make_next_directory(const char *directory, char **ret_name);
/* Removes a directory of files. -ENOENT when there is none. */
int state_remove_path(const char *path);
/* Removes what a crash left: environments that are not the current one, and what snapshots kept
 * aside; and what says that the first environment is being made. */
int state_remove_leftovers(const char *directory, const char *current);
/* To the journal: what is not needed any more is still there. Negative errno. */
void state_say_left_over(const char *directory, int error);
/* Makes an empty directory for the first environment, of this name, in the place of what a start
 * left that was cut short; state_remove_leftovers() forgets that it was begun. -EEXIST: there is an
 * environment, and no start has said that it makes one. */
int state_begin_first(const char *directory, const char *name);

/* 1: nothing is in there; 0: something is; negative errno. */
int state_is_empty_directory(const char *directory);

/* snapshot_aside.c */

/* Before a record of one of the trees changes in the open transaction: keeps it for the snapshots
 * that have not come to it. Fails only when the record can't be read. */
int state_keep_aside(struct state *state, enum state_tree tree, struct bytes key);
/* Lets go of the snapshots: their state is going. */
void state_lose_snapshots(struct state *state);
