/* recorder: writes down what commands change, for watches. Of the kv room only. */
#pragma once

#include "kv/kv.h"

/*
 * The changes of one batch on their way: pieces go into the state's history as they fill, and all
 * of them together to whoever applies, if he wants them.
 */
struct recorder {
    struct state *state;
    struct buffer piece;       /* not in the history yet */
    struct change_place last;  /* of the last change */
    uint64_t time;             /* of the command being applied; 0: none */
    struct kv_changes *wanted; /* NULL: nobody wants them */

    /* While a part of the transaction is open that may be undone: what was there before it. */
    struct {
        struct buffer piece;
        size_t piece_size, wanted_count;
        struct change_place last;
        bool stored; /* a piece was stored since, and what it held from before is in `piece` */
    } before;
};

/* Whether recorder_add() has a use for the value that the key had before. */
bool recorder_wants_previous(const struct recorder *recorder);
/* Fills in the change's number. `previous` is the key's record before the change; if its value was
 * not read, watches that want it fall back on the history. */
void recorder_add(struct recorder *recorder, const struct kv_change *change, struct bytes value,
                  const struct state_record *previous);
/* Whether this revision has already changed a key in the range. */
int recorder_has_changed(struct recorder *recorder, uint64_t revision, const struct kv_range *range,
                         bool *ret);
void recorder_begin_part(struct recorder *recorder);
void recorder_end_part(struct recorder *recorder, bool keep);
/* Ends the batch, and stores its last piece. */
void recorder_end(struct recorder *recorder);
void recorder_deinit(struct recorder *recorder);
