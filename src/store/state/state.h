/*
 * state: what has been applied: the users' keys with their old versions, the shared records, and
 * the applied index. Transactions change a table in memory, and a flush writes that table to
 * immutable Berkeley DB files (store/lsm). The raft log has whatever a crash loses in between.
 *
 * Functions run on the state lane, one at a time, unless their comment says otherwise. See also
 * history.h (old revisions), view.h (reading on other lanes), maintenance.h (flushes and merges)
 * and loader.h (bulk loading).
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "backup/format/state_record.h"
#include "base/error.h"
#include "base/memory.h"

struct state;

enum { STATE_OPEN_FILES_MAX = 4096 }; /* for reading, however large the state is */

struct state_options {
    const char *directory; /* holds `current` and the directory that it names */
    size_t cache_size;     /* bytes; 0: the default, 16 MiB */
    size_t file_size;      /* bytes at which a merge starts a new file; 0: the default, 8 MiB */
    bool merges_later;     /* the caller uses maintenance.h; otherwise state_begin() does */
};

/*
 * Opens the state, or creates an empty one in an empty directory. ERROR_UNSUPPORTED: the directory
 * has the format of an earlier release, and was not changed. ERROR_INTERNAL: damage; the failure
 * names the file and says how the node rejoins.
 */
int state_open(struct state **ret, const struct state_options *options, struct failure *failure);
/* Makes all commits durable, on the calling thread. After -ENOSPC it can be called again. */
int state_flush(struct state *state);
/* Tries to flush, and closes. Takes NULL; returns NULL. */
struct state *state_close(struct state *state);
/* Closes without writing, as a crash would. */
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
/* The key's previous version ends at record->modify_revision. */
int state_put(struct state *state, const void *key, size_t key_size,
              const struct state_record *record);
/* Ends the key's version at `revision`, which may be earlier than the entry being applied. Never
 * reads a large value. ERROR_NOT_FOUND when there is none. */
int state_delete(struct state *state, const void *key, size_t key_size, uint64_t revision);
void state_set_configuration(struct state *state, uint64_t index, const void *data, size_t size);
/* Says that the state is as something else than the entries of the log has made it, up to that
 * index: a start then begins the log behind it. */
void state_set_installed(struct state *state, uint64_t index);
/* Commits with the new applied index and term, atomically. Returns 0. */
int state_commit(struct state *state, uint64_t applied_index, uint64_t applied_term);
void state_abort(struct state *state);

/* A part of the open transaction, one at a time, that can be undone alone. */
void state_begin_part(struct state *state);
void state_end_part(struct state *state, bool keep);

/* The version of the peers' protocol that a member must speak to understand all that was applied;
 * 0: any. On any thread. */
uint32_t state_protocol(const struct state *state);
void state_set_protocol(struct state *state, uint32_t protocol);

/* ERROR_NOT_FOUND when there is none. A damaged page is -EIO; in the history it is -ENODATA, and
 * the state stays usable. */
int state_get(struct state *state, const void *key, size_t key_size, struct state_record *ret);

/* The same without reading the value: value_size is 0. */
int state_get_header(struct state *state, const void *key, size_t key_size,
                     struct state_record *ret);

/* Loads into the CPU's cache what writes of these keys will need, so that the misses overlap. */
enum { STATE_PREFETCH_MAX = 16 };
void state_prefetch(struct state *state, const struct bytes *keys, size_t count);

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
/* From the first name >= from, until the callback returns false. It may delete the record that it
 * was given. */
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
    void *(*copy)(void *data); /* for a view, which may use it on another lane */
    bool in_doubt; /* see below */
};
struct state_memory *state_memory(struct state *state);
/* Another one, for what takes long to make: when something is undone it stays, `in_doubt`, and the
 * state machine finds out whether it is still right. */
struct state_memory *state_lasting_memory(struct state *state);

/*
 * Walks keys in byte order from the first one >= from, until the callback returns false or the keys
 * end. The pointers are valid during the callback, which may read the state, change shared
 * records, and delete the key that it was given.
 */
typedef bool (*state_visit)(void *data, const uint8_t *key, size_t key_size,
                            const struct state_record *record);
int state_walk(struct state *state, const void *from, size_t from_size, state_visit visit,
               void *data);

/* Bytes of memory in the table that transactions change. Its flush writes about as many. */
uint64_t state_weight(const struct state *state);

/* Bytes of the current keys and values, including the open transaction. */
uint64_t state_live_bytes(const struct state *state);

/* Counters start when the state is opened. */
struct state_stats {
    uint64_t keys;
    uint64_t live_bytes;               /* of current keys and values; the same on all members */
    uint64_t bytes;                    /* of all files */
    uint64_t garbage_bytes;            /* of those, about what merges could free */
    uint64_t history_bytes;            /* see state_history_bytes() */
    uint64_t files, runs;              /* a get may have to look at each run */
    uint64_t flushes, flushed_bytes;   /* tables written */
    uint64_t merges, merged_bytes;     /* steps that rewrote keys, history or values */
    uint64_t cache_hits, cache_misses; /* of blocks */
};
/* Does no I/O. A view reports only keys, live_bytes and history_bytes. */
int state_get_stats(struct state *state, struct state_stats *ret);

/* What the state takes of the disk, as of the last commit. */
struct state_room {
    uint64_t bytes;        /* of its files and tables */
    uint64_t unwritten;    /* of those, in tables */
    uint64_t reclaimable;  /* of those, about what merges could free */
    uint64_t shared_names; /* bytes of the names of shared records */
    uint64_t key_bytes;    /* of the key files */
    uint64_t live_bytes, history_bytes; /* as in struct state_stats */
};
/* On any thread. */
struct state_room state_get_room(const struct state *state);

/* A hash over all keys, shared records and the applied index, for tests and --verify: the same on
 * two members at the same index. */
int state_hash(struct state *state, uint64_t *ret_hash);

/* Copies which file failed and why, for the journal; empty if none has. On any thread. */
void state_last_message(struct state *state, char *ret, size_t size);

/* The number of the last file that was found damaged since the previous call, or 0. On any thread.
 */
uint64_t state_take_damaged_file(struct state *state);
/* Why that file failed: the negative errno of a read, or -EBADMSG. On any thread. */
int state_damage_cause(const struct state *state);
/* Lets merges use the files that have failed, which are known to be intact now. On any thread. */
void state_forget_damage(struct state *state);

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
    /* Names a damaged history or value file that no current key needs; empty: there is none. */
    char spare_damage[256];
};

void state_summary_deinit(struct state_summary *summary);

/* Reports bytes of keys and values read (total 0), then percent of the files (total 100). */
typedef void (*state_progress)(void *data, uint64_t done, uint64_t total);

/*
 * Checks every record and every page of a state that is not open. ERROR_NOT_FOUND: there is no
 * state in the directory. Other errors are those of state_open(), but see `spare_damage`. progress
 * may be NULL.
 */
int state_verify(const char *directory, state_progress progress, void *data,
                 struct state_summary *ret, struct failure *failure);
