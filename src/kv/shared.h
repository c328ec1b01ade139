/* Access to the records that the state machine keeps beside the keys: of the kv room only. */
#pragma once

#include "format/shared_name.h"
#include "kv/range.h"
#include "store/state/state.h"

/* Gathers all names of one kind that a lease has, which shared_next_name() takes off again. */
int shared_find(struct state *state, enum shared_kind kind, uint64_t lease, struct buffer *ret);
bool shared_next_name(struct bytes *names, struct bytes *ret);
/* Deletes the records of gathered names, if they still exist. */
int shared_delete(struct state *state, struct bytes names);

/* Records that are one number. */
int shared_put_number(struct state *state, struct bytes name, uint64_t number);
int shared_get_number(struct state *state, struct bytes name, uint64_t *ret);
