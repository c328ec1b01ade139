/* Puts and deletes of single keys, in the state's open transaction. Private to src/kv. */
#pragma once

#include "kv/lease.h"
#include "kv/recorder.h"
#include "kv/range.h"
#include "store/state/state.h"

/* The context of the command being applied. */
struct writer {
    struct state *state;
    struct recorder *recorder;
    size_t *answered;         /* transactions add the bytes of their results; may be NULL */
    struct kv_result *result; /* of the entry */
    uint64_t revision;
    uint64_t user; /* as in Command; decides which leases may be used */
    /* The features and limits of protocol 5 apply. An older leader copies fields that it does not
     * know into the log, where all members must ignore them. */
    bool extended;
    uint32_t response_limit; /* as in Command */
};

/* With a lease the errors are those of lease_read_for() and lease_move_key(). */
int write_put(const struct writer *writer, struct bytes key, struct bytes value, uint64_t lease,
              bool *ret_existed);
int write_delete(const struct writer *writer, struct bytes key, bool *ret_existed);
/* Adds the delete of a key to the history. */
void write_record_delete(const struct writer *writer, struct bytes key,
                         const struct state_record *old, uint64_t ended_lease);
/* Ends a lease and deletes its keys. Fails as lease_read_for() does. */
int write_end_lease(const struct writer *writer, uint64_t lease, uint64_t *ret_deleted);
