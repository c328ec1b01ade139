/*
 * state: what has been applied, in a transactional Berkeley DB environment: the users' keys, and
 * beside them, in the same transactions, the index up to which the state has come. All functions
 * run on the state lane, one at a time, except state_checkpoint(), which runs on the background
 * lane beside them.
 *
 * Transactions change a table in memory, a merge brings that to the B-trees, and a checkpoint makes
 * those durable. The raft log has what a crash loses of the rest.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/error.h"
#include "base/memory.h"
#include "format/state_record.h"

struct state;

struct state_options {
    const char
        *directory; /* of the state as a whole: holds `current` and the directory that it names */
    size_t cache_size;      /* bytes; 0: the default, 16 MiB */
    uint32_t log_file_size; /* bytes of one file of its own log; 0: the default, 8 MiB */
    uint32_t journal_pages; /* in a half of its page journal; 0: the default */
    bool merges_later;      /* the caller does, with state_merge_step(); otherwise each commit */
};

/*
 * Opens the state (creates an empty one in an empty directory) after Berkeley DB's own recovery;
 * zeroes and syncs the rest of its last log file before the first transaction. Damage:
 * ERROR_INTERNAL with what, which file, and how the node rejoins.
 */
int state_open(struct state **ret, const struct state_options *options, struct failure *failure);
/* With a last checkpoint; what is not merged is dropped. Takes NULL; returns NULL. */
struct state *state_close(struct state *state);
/* After a failed disk: forgets everything without writing. Berkeley DB can't free its memory then:
 * for a process that ends. */
struct state *state_abandon(struct state *state);

/* The index and term of the last applied entry; 0, 0 in an empty state. */
void state_applied(const struct state *state, uint64_t *ret_index, uint64_t *ret_term);
/* The last applied configuration (raft's encoding) and its index; NULL, 0 when there was none.
 * Owned by the state. */
void state_configuration(const struct state *state, uint64_t *ret_index, const uint8_t **ret_data,
                         size_t *ret_size);
/* The index of the snapshot that this state was installed from; 0 when it grew by itself. */
uint64_t state_installed_index(const struct state *state);

/* One transaction at a time. Reads between begin and commit see what was put. */
int state_begin(struct state *state);
/* Version 1 says that the key is new; so they are counted. */
int state_put(struct state *state, const void *key, size_t key_size,
              const struct state_record *record);
/* ERROR_NOT_FOUND when there is none. */
int state_delete(struct state *state, const void *key, size_t key_size);
void state_set_configuration(struct state *state, uint64_t index, const void *data, size_t size);
/* Says that the state is as something else than the entries of the log has made it, up to that
 * index: a start then begins the log behind it. */
void state_set_installed(struct state *state, uint64_t index);
/* Commits with the new applied index and term, atomically. -ENOSPC, -EIO: the transaction is
 * undone. */
int state_commit(struct state *state, uint64_t applied_index, uint64_t applied_term);
void state_abort(struct state *state);

/* A part of the open transaction, one at a time, that can be undone alone. */
void state_begin_part(struct state *state);
void state_end_part(struct state *state, bool keep);

/* The version of the peers' protocol that a member must speak to understand all that was applied;
 * 0: any. On any thread. */
uint32_t state_protocol(const struct state *state);
void state_set_protocol(struct state *state, uint32_t protocol);

/* ERROR_NOT_FOUND when there is none. A damaged page is -EIO. */
int state_get(struct state *state, const void *key, size_t key_size, struct state_record *ret);

/* The same without reading the value: value_size is 0. */
int state_get_header(struct state *state, const void *key, size_t key_size,
                     struct state_record *ret);

/*
 * What the state machine keeps beside the users' keys, the same on all members: leases, and what
 * sessions were answered. Names are bytes in an order (1 to SHARED_NAME_MAX), data has at most
 * SHARED_DATA_MAX; snapshots, backups and state_hash() have all of it. Writing needs an open
 * transaction; ERROR_NOT_FOUND when there is none of that name. What is read is valid until the
 * next call.
 */
int state_put_shared(struct state *state, struct bytes name, struct bytes data);
int state_delete_shared(struct state *state, struct bytes name);
int state_get_shared(struct state *state, struct bytes name, struct bytes *ret);
/* Deletes a record that the caller has just read, without another lookup. `size` is about that of
 * its data, for state_weight(). */
int state_delete_known_shared(struct state *state, struct bytes name, size_t size);
/* From the first name >= from, until the callback returns false. */
typedef bool (*state_visit_shared)(void *data, struct bytes name, struct bytes content);
int state_walk_shared(struct state *state, struct bytes from, state_visit_shared visit, void *data);
/* Only the names that begin so. It spends no time on deleted ones behind them. */
int state_walk_shared_prefix(struct state *state, struct bytes prefix, state_visit_shared visit,
                             void *data);
/* The last name before this one. */
int state_last_shared(struct state *state, struct bytes before, struct bytes *ret_name);

/*
 * What the state machine has made of shared records, so that it need not read them each time.
 * `data` is NULL at first, and again when that may be wrong: a transaction or a part of it was
 * undone, or another state took the place of this one. It is freed with `free` then, and with the
 * state.
 */
struct state_memory {
    void *data;
    void (*free)(void *data);
    bool in_doubt; /* see below */
};
struct state_memory *state_memory(struct state *state);
/* Another one, for what takes long to make: when something is undone it stays, `in_doubt`, and the
 * state machine finds out whether it is still right. */
struct state_memory *state_lasting_memory(struct state *state);

/*
 * Walks keys in byte order from the first one >= from, until the callback returns false or the keys
 * end. The pointers are valid during the callback.
 */
typedef bool (*state_visit)(void *data, const uint8_t *key, size_t key_size,
                            const struct state_record *record);
int state_walk(struct state *state, const void *from, size_t from_size, state_visit visit,
               void *data);
/* The same without reading the values: value_size is 0. */
int state_walk_headers(struct state *state, const void *from, size_t from_size, state_visit visit,
                       void *data);
/*
 * Walks as state_walk() does, and deletes each key for which the callback returns true, in the open
 * transaction. The cursor is at the record already, so it takes less time than state_delete().
 */
int state_walk_deleting(struct state *state, const void *from, size_t from_size, state_visit visit,
                        void *data);
/* Walks the other way, from the last key before `before`; size 0: from the last of all. */
int state_walk_back(struct state *state, const void *before, size_t before_size, state_visit visit,
                    void *data);
int state_walk_back_headers(struct state *state, const void *before, size_t before_size,
                            state_visit visit, void *data);

/* What is committed, and not in the trees yet. */
struct state_backlog {
    uint64_t merged_index; /* the applied index of the trees */
    uint64_t weight;  /* of what waits for the next merge, see state_weight(); 0: nothing does */
    bool slows_walks; /* they have spent more time on deleted records than a merge would take */
    size_t rows, rows_done; /* of the merge under way; 0: none is */
};
struct state_backlog state_get_backlog(const struct state *state);
/*
 * Bytes that were changed since the last merge began, with the open transaction: of memory, and of
 * large values that are replaced or deleted. The state's own log will take about twice as much, and
 * a page for each that is split.
 */
uint64_t state_weight(const struct state *state);
/* Merges so many records at most; begins a merge when none is under way. Between transactions.
 * After -ENOSPC nothing is lost, and it can be called again. */
int state_merge_step(struct state *state, size_t rows);
int state_merge_all(struct state *state);

/* Writes dirty pages out, spread over time, and a checkpoint; on the background lane. Returns the
 * applied index that is durable: that of the last merge. */
int state_checkpoint(struct state *state, uint64_t *ret_durable_index);

/* The checkpoint under way, or the next one, does not take its time. On the state lane. */
void state_hurry_checkpoint(struct state *state);

struct state_stats {
    uint64_t keys;
    uint64_t bytes;                    /* of the pages of their tree */
    uint64_t cache_hits, cache_misses; /* of pages, since it was opened */
};
int state_get_stats(struct state *state, struct state_stats *ret);

/* What the state takes of the disk, as of the last commit. */
struct state_room {
    uint64_t bytes;     /* of the pages of the keys, and of what is not merged */
    uint64_t unwritten; /* of those, for which the disk has given no space yet */
    uint64_t logged;    /* that its own log has taken since it was made */
};
/* Anywhere. */
struct state_room state_get_room(const struct state *state);
/*
 * Bytes of pages in the tree of the keys that nothing is on: what is put takes them before the tree
 * grows. Counted up to `enough`, as each has to be looked at. On the state lane.
 */
int state_count_unused(struct state *state, uint64_t enough, uint64_t *ret);

/* Whether so much was written, pages or log, that the background lane should bring it to the disk
 * with state_write_back(), before the state lane has to. This and the next ones: anywhere, but not
 * while the state is replaced. */
bool state_wants_write_back(const struct state *state);
int state_write_back(struct state *state);
/* Whether the state lane will soon have to wait for that, if it goes on changing pages. */
bool state_is_congested(const struct state *state);

/* How many pages the disk has taken since the state was opened, each counted on its way and in its
 * place; and at which number the checkpoint under way has about all that it writes. Before it has
 * begun to write, that of the one before. */
uint64_t state_pages_written(const struct state *state);
uint64_t state_checkpoint_end(const struct state *state);

/* A hash over all keys, shared records and the applied index, for tests and --verify: the same on
 * two members at the same index. */
int state_hash(struct state *state, uint64_t *ret_hash);

/* Copies Berkeley DB's last message, for the journal after a failure; empty when there was none. On
 * any lane. */
void state_last_message(struct state *state, char *ret, size_t size);

/* What state_verify() read. state_summary_deinit() frees it. */
struct state_summary {
    uint64_t applied_index;
    uint64_t applied_term;
    uint64_t installed_index;
    uint64_t configuration_index;
    uint8_t *configuration; /* raft's encoding; NULL with configuration_index 0 */
    size_t configuration_size;
    uint64_t records; /* of keys */
    uint64_t bytes;   /* of keys and values */
    uint64_t shared_records;
    uint64_t hash; /* that of state_hash() */
};

void state_summary_deinit(struct state_summary *summary);

/* Told now and then how far it has come: bytes of keys and values that were read, while it is not
 * known how many there are (total 0), then percent of the pages of a file (total 100). */
typedef void (*state_progress)(void *data, uint64_t done, uint64_t total);

/*
 * Reads all of a state that nobody has open: recovers it as a start would (so it is not left
 * untouched), reads every record and checks it, then every page of each file. ERROR_NOT_FOUND:
 * there is no state in the directory. ERROR_INTERNAL: damage; the failure says which file, and
 * what. progress may be NULL.
 */
int state_verify(const char *directory, state_progress progress, void *data,
                 struct state_summary *ret, struct failure *failure);
