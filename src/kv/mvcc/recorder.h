/* recorder: records the changes that commands make, for watches and archives. Private to src/kv. */
#pragma once

#include "kv/mvcc/list.h"
#include "kv/mvcc/changes.h"

/*
 * Collects the changes of one batch. They are added to the state's history in pieces, and to the
 * list of events if the caller of kv_apply_some() has passed one.
 */
struct recorder {
    struct state *state;
    struct buffer piece;       /* encoded changes that are not in the history yet */
    struct change_place last;  /* the revision and number of the last change */
    uint64_t time;             /* the time of the command being applied; 0: none */
    struct kv_changes *wanted; /* the list of events, or NULL */

    /* The recorder as it was before the open part of the transaction, to undo that part. */
    struct {
        struct buffer piece;
        size_t piece_size, wanted_count;
        struct change_place last;
        /* A piece has been stored since the part began. `before.piece` then has a copy of that
         * piece's changes from before the part. */
        bool stored;
    } before;
};

/* Whether recorder_add() needs the key's previous value. */
bool recorder_wants_previous(const struct recorder *recorder);
/* Records a change, and fills in its number and time. `previous` is the key's record before the
 * change. If the previous value was not read, watches that want it read it from the history. */
void recorder_add(struct recorder *recorder, const struct kv_change *change, struct bytes value,
                  const struct state_record *previous);
/* Records the present content of a shared record, or its removal. Does nothing until commands carry
 * a time, so that all members start at the same entry. */
[[nodiscard]] int recorder_add_record(struct recorder *recorder, uint64_t revision,
                                      struct bytes name);
/* Whether this revision has already changed a key in the range. */
[[nodiscard]] int recorder_has_changed(struct recorder *recorder, uint64_t revision,
                                       const struct kv_range *range, bool *ret);
void recorder_begin_part(struct recorder *recorder);
void recorder_end_part(struct recorder *recorder, bool keep);
/* Ends the batch, and stores its last piece. */
void recorder_end(struct recorder *recorder);
void recorder_deinit(struct recorder *recorder);
