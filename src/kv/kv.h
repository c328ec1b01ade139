/*
 * kv: the state machine. It decodes commands, applies them to the state in one transaction a batch,
 * and answers reads. It is deterministic: no clock, no chance, no configuration; what it is given
 * was validated at the door. Writes on the state lane. May use base, proto and store.
 * Its folders never use this header (docs/internals/architecture.md).
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/error.h"
#include "base/memory.h"
#include "kv/access/access.h"
#include "kv/core/result.h"
#include "kv/lease/leases.h"
#include "kv/mvcc/changes.h"
#include "kv/mvcc/list.h"
#include "kv/transaction/read.h"
#include "kv/write/writes.h"
#include "proto/unpack.h"
#include "store/log/log.h"
#include "store/state/history.h"
#include "store/state/state.h"

void kv_result_deinit(struct kv_result *result);

/*
 * Applies `count` committed entries, the first at first_index, which must be the one after the
 * state's applied index, in one transaction, and fills one result for each. Entries of type BARRIER
 * do nothing; those of type CHANGE are recorded as the configuration. On failure (-ENOSPC, -EIO
 * ...) nothing was applied.
 */
int kv_apply(struct state *state, uint64_t first_index, const struct log_entry *entries,
             size_t count, struct kv_result *results);

/*
 * The same for as many of them, at least one, as add about `weight_max` to state_weight():
 * a few bytes that delete, replace or return a large value weigh as much as the value, and an entry
 * that scans many keys weighs by its work, so that reads can run in between. What they
 * change goes to *ret_changes too, unless that is NULL. Unless a caller `awaits` the results, those
 * of transactions may lack the response.
 */
int kv_apply_some(struct state *state, uint64_t first_index, const struct log_entry *entries,
                  size_t count, uint64_t weight_max, bool awaits, struct kv_result *results,
                  size_t *ret_count, struct kv_changes *ret_changes);

/* The version of the peers' protocol that a member must speak to understand what was applied; on
 * any thread. */
uint32_t kv_protocol(const struct state *state);

/* Encodes a command into a malloc'd buffer. */
void kv_encode_put(const uint8_t *key, size_t key_size, const uint8_t *value, size_t value_size,
                   uint8_t **ret_data, size_t *ret_size);
void kv_encode_delete(const uint8_t *key, size_t key_size, uint8_t **ret_data, size_t *ret_size);
void kv_encode_transaction(const Raftkv__V1__TransactionRequest *transaction, uint8_t **ret_data,
                           size_t *ret_size);
/* Appends Command.protocol and Command.response_limit to an encoded transaction. */
void kv_encode_rules(uint32_t protocol, uint32_t response_limit, uint8_t **data, size_t *size);
/* The arguments of these three are as in their commands. */
void kv_encode_generated_lease(uint64_t ttl_ms, uint64_t lease, uint8_t **ret_data, size_t *ret_size);
void kv_encode_grant_lease(uint64_t ttl_ms, uint64_t lease, uint8_t **ret_data, size_t *ret_size);
void kv_encode_end_lease(uint64_t lease, uint64_t granted, uint8_t **ret_data, size_t *ret_size);

/* One item of a LeaseCheckpointCommand. */
struct kv_lease_expiry {
    uint64_t lease, expires_at, idle_ms, granted;
};
void kv_encode_lease_checkpoint(uint64_t clock, uint64_t cluster_id,
                                const struct kv_lease_expiry *items, size_t count,
                                uint8_t **ret_data, size_t *ret_size);

/* Deletes a range at once for all who read, and removes the first keys; see struct kv_result. */
void kv_encode_delete_range(const Raftkv__V1__KeyRange *range, const struct kv_step *step,
                            uint8_t **ret_data, size_t *ret_size);
void kv_encode_continue_delete(uint64_t revision, const struct kv_step *step, uint8_t **ret_data,
                               size_t *ret_size);
/* Appends Command.whole_ranges to an encoded command. */
void kv_encode_whole_ranges(uint8_t **data, size_t *size);

/* A write of a session: appended to what one of the functions above has encoded. */
void kv_encode_session(const struct kv_session_write *write, uint8_t **data, size_t *size);
/* Whose command it is, and by which users and roles it was allowed, as in Command; appended in the
 * same way. When those have changed since, kv_apply() says so (`roles_changed`), and nothing
 * happens.
 */
void kv_encode_asker(uint64_t user, uint64_t access, uint8_t **data, size_t *size);
/* Appends Command.shares_leases, which needs protocol 6. */
void kv_encode_sharing(uint8_t **data, size_t *size);
/* Appends Command.quota, which needs protocol 8. */
void kv_encode_quota(uint64_t quota, uint8_t **data, size_t *size);

void kv_encode_compact(const Raftkv__V1__CompactCommand *compact, uint8_t **ret_data,
                       size_t *ret_size);

enum { KV_TIME_SIZE_MAX = 15 };
/* Appends Command.time to an encoded command, which grows by at most KV_TIME_SIZE_MAX. */
void kv_encode_time(uint64_t time, bool clock_step, uint8_t **data, size_t *size);
/* Returns the last Command.time in these entries, or 0 if they have none. */
uint64_t kv_last_time_in(const struct log_entry *entries, size_t count);
/* Whether the entry may forbid a read that was allowed before it. Changes of users, roles and
 * revocations may, and so may the mark that a member's data differs, and any unknown command. */
bool kv_may_restrict_reads(const struct log_entry *entry);
