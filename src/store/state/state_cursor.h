/*
 * state_cursor: the records of a tree as they are now. The active table hides what the frozen one
 * has under the same key, and both hide what is in the B-tree. All that reads the state does it
 * here.
 */
#pragma once

#include "store/state/state_internal.h"

/* Reads the first `size` bytes of a record into the buffer. ERROR_NOT_FOUND when there is none. */
int state_read(struct state *state, enum state_tree tree, struct bytes key, uint32_t size,
               struct buffer *ret);

struct state_scan {
    enum state_tree tree;
    /* It begins at the first key from this one on, or backwards at the last one before it. Empty:
     * at the end of the tree. */
    struct bytes from;
    bool backwards;
    bool is_prefix; /* it ends at the first key that does not begin with `from`, also at a deleted
                       one */
    uint32_t size;  /* so many bytes of each value are needed */
};

struct state_cursor {
    struct bytes key, value; /* where it is; valid until it moves */

    struct state *state;
    struct state_scan scan;
    /* What each layer has at that key, or next. */
    const struct table_row *rows[STATE_TABLES];
    DBC *in_tree;
    bool tree_has_more;
    struct buffer tree_key, tree_value;
};

/*
 * Both return ERROR_NOT_FOUND at the end. It is closed whatever they return, and before the next
 * step of a merge. Meanwhile the record that it is at may be deleted, and the other tree changed.
 */
int state_cursor_open(struct state_cursor *cursor, struct state *state,
                      const struct state_scan *scan);
int state_cursor_next(struct state_cursor *cursor);
/* Returns the result of the walk, where the end is no error, or its own. Takes a zeroed one. */
int state_cursor_close(struct state_cursor *cursor, int result);

/* Moves a cursor of Berkeley DB, with DB_SET_RANGE to the first key >= from, and reads the key and
 * the first `size` bytes of what belongs to it. */
int state_move(DBC *cursor, uint32_t how, struct bytes from, uint32_t size, struct buffer *ret_key,
               struct buffer *ret_value);
