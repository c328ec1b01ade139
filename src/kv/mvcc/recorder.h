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
    struct buffer piece;       /* not in the history yet */
    struct change_place last;  /* of the last change */
    uint64_t time;             /* of the command being applied; 0: none */
    struct kv_changes *wanted; /* the list of events, or NULL */

    /* The recorder as it was before the open part of the transaction, to undo that part. */
    struct {
        struct buffer piece;
        size_t piece_size, wanted_count;
        struct change_place last;
        bool stored; /* a piece was stored since; `piece` has a copy of its older changes */
    } before;
};

/* Whether recorder_add() needs the key's previous value. */
bool recorder_wants_previous(const struct recorder *recorder);
/* Fills in the change's number. `previous` is the key's record before the change; if its value was
 * not read, watches that want it fall back on the history. */
void recorder_add(struct recorder *recorder, const struct kv_change *change, struct bytes value,
                  const struct state_record *previous);
/* Records the present content of a shared record, or its removal. Does nothing until commands have
 * a time, because older members could not read the change. */
int recorder_add_record(struct recorder *recorder, uint64_t revision, struct bytes name);
/* Whether this revision has already changed a key in the range. */
int recorder_has_changed(struct recorder *recorder, uint64_t revision, const struct kv_range *range,
                         bool *ret);
void recorder_begin_part(struct recorder *recorder);
void recorder_end_part(struct recorder *recorder, bool keep);
/* Ends the batch, and stores its last piece. */
void recorder_end(struct recorder *recorder);
void recorder_deinit(struct recorder *recorder);
