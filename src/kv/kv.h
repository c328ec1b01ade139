/*
 * kv: the state machine. It decodes commands, applies them to the state in one transaction a batch,
 * and answers reads. It is deterministic: no clock, no chance, no configuration; what it is given
 * was validated at the door. Runs on the state lane. May use base, proto and store.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/error.h"
#include "base/memory.h"
#include "kv/access.h"
#include "kv/changes.h"
#include "kv/limit.h"
#include "kv/range.h"
#include "kv/scan.h"
#include "proto/unpack.h"
#include "store/log/log.h"
#include "store/state/history.h"
#include "store/state/state.h"

/* What a command did. */
struct kv_result {
    /* ERROR_OK; ERROR_INTERNAL for bytes that no version of raftkv writes (the entry is then
     * skipped); ERROR_TOO_LARGE when a transaction would have had to answer more than
     * TRANSACTION_ANSWER_MAX, or to delete ranges with more than RANGE_DELETE_KEYS_MAX or
     * RANGE_DELETE_BYTES_MAX (nothing of it was done); ERROR_BUSY when RANGE_DELETES_MAX deletes of
     * ranges have keys left to remove.
     *
     * Of leases: ERROR_NOT_FOUND when there is none of that id; ERROR_TOO_LARGE above
     * LEASE_KEYS_MAX or LEASE_BYTES_MAX; ERROR_BUSY above LEASES_MAX. Of writes of sessions also
     * those of src/kv/session.h. Of changes of users and roles: those of access_write().
     * ERROR_PERMISSION_DENIED: the lease that was to end has a key that its owner may not write any
     * more; or `roles_changed`. */
    enum error_code code;
    enum kv_limit limit; /* that was exceeded; not known when a write of a session comes again */
    Raftkv__V1__ErrorReason reason; /* KEY_NOT_FOUND, FUTURE_REVISION or NONE */
    /* With ERROR_NOT_FOUND, which sessions have always stored for it: the lease is another's. */
    bool foreign_lease;
    bool roles_changed;             /* since the command was allowed, as kv_encode_asker() says */
    /* The entry's index. When a write of a session comes again: that of the first one, as all of
     * the answer is. */
    uint64_t revision;
    uint64_t lease; /* of a grant: the ID, or 0 if that is the revision */
    bool existed;   /* put and delete: the key was there before */
    /* What happened to leases now, so 0 when a write of a session comes again: one of this time to
     * live was granted; this one has ended. */
    uint64_t granted_ttl_ms;
    uint64_t granted_to; /* `user` of that lease, as in Command */
    uint64_t ended_lease;
    /* A lease that got a key which its owner may not write, and whether others did too. */
    uint64_t barred_lease;
    bool barred_others;
    /* As in struct kv_slice, so it differs between members. 0 for a plain put or delete. */
    uint64_t work;
    struct kv_access *access; /* users and roles as they are now; NULL: this changed none */
    uint64_t deleted;         /* how many keys the lease had that was to end, or a range */
    /* Of a delete of a range that the entry has begun, or gone on with: its revision. `deleted` is
     * how many keys it has removed so far; while keys are left it needs further entries. */
    uint64_t range_delete;
    bool keys_left;
    bool changed;                       /* it added to the history */
    uint64_t time;                      /* its time (kv/times.h); 0: as before */
    bool compacted;                     /* it was a compaction, after which ... */
    bool history_agreed;                /* ... StoredHistory.agreed had this value */
    uint64_t next_range_delete;         /* the one that needs an entry next; 0: none does */
    Raftkv__V1__StoredMembers *members; /* the new member records; NULL: unchanged */
    Raftkv__V1__TransactionResponse
        *transaction; /* NULL: it was none; kv_result_deinit() frees it */
};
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
 * change goes to *ret_changes too, unless that is NULL.
 */
int kv_apply_some(struct state *state, uint64_t first_index, const struct log_entry *entries,
                  size_t count, uint64_t weight_max, struct kv_result *results, size_t *ret_count,
                  struct kv_changes *ret_changes);

struct kv_item {
    uint8_t *key; /* key and value are one allocation, at `key` */
    size_t key_size;
    uint8_t *value;
    size_t value_size;
    uint64_t create_revision;
    uint64_t modify_revision;
    uint64_t version;
    uint64_t lease;      /* 0: none */
    size_t omitted_size; /* of the value, in a list with `with_sizes` */
};
void kv_item_deinit(struct kv_item *item);

/* Copies a key and its value. ERROR_NOT_FOUND if it is missing. */
int kv_get(struct kv_slice *slice, struct bytes key, struct kv_item *ret);

struct kv_list_options {
    struct kv_range range;
    struct bytes behind; /* go on behind this key, which the last page ended with; size 0: begin */
    bool reverse;        /* the last keys first */
    uint32_t limit;      /* items, 1 to LIST_ITEMS_MAX; with count_only keys, to COUNT_KEYS_MAX */
    uint64_t max_bytes;  /* of keys and values; the first item is always given */
    bool keys_only;
    bool count_only;
    bool with_sizes, with_total; /* these and the following are as in ListRequest */
    Raftkv__V1__SortTarget sort;
    uint64_t min_create_revision, max_create_revision, min_modify_revision, max_modify_revision;
};

/* As a validated request says them; the bytes stay the request's. What continues a list is left
 * out. */
struct kv_range kv_range_of(const Raftkv__V1__KeyRange *range);
struct kv_list_options kv_list_options_of(const Raftkv__V1__ListRequest *request);

struct kv_list {
    struct kv_item *items;
    size_t count;       /* of items, or, with count_only, of keys */
    bool more;          /* there are further keys: ask again from behind the last one */
    struct buffer last; /* the last key, unless there was none */
    struct buffer next; /* the one behind it, where there are more */
    uint64_t revision;
    uint64_t total;
    uint64_t examined;          /* keys, also those that the filters reject, and `next` */
    size_t bytes;               /* of the keys and values so far */
    struct listing *unfinished; /* private */
};
/*
 * Fills a page, which starts zeroed and must be deinitialized whatever the result. Returns as
 * kv_scan() does, or ERROR_INVALID_ARGUMENT if a sorted list continues after a key that is not in
 * it. Needs no more memory than the page and two items.
 */
int kv_list(struct kv_slice *slice, const struct kv_list_options *options, struct kv_list *list);
void kv_list_deinit(struct kv_list *list);
/* Whether a key passes the filters on its revisions. */
bool kv_list_matches(const struct kv_list_options *options, const struct state_record *record);

/* A lease as the state has it: time is the leader's business (src/service). */
struct kv_lease {
    uint64_t id;
    uint64_t ttl_ms;
    uint64_t keys, bytes;                     /* of keys, and of them and their values */
    uint64_t user;                            /* as in Command */
    uint64_t expires_at, idle_ms, cluster_id; /* as in StoredLease */
    uint64_t granted;                         /* the revision of the grant */
};
/* The lease clock at the last checkpoint; 0 before the first. */
int kv_read_lease_clock(struct state *state, uint64_t *ret);
/* The keys of a lease, in their order, until the callback returns false. One that belongs to a
 * deleted range may still be there. */
typedef bool (*kv_visit_key)(void *data, struct bytes key);
int kv_walk_lease_keys(struct state *state, uint64_t lease, kv_visit_key visit, void *data);
/* Leases in the order of their ids, from this one on, at most `count`; returns how many in
 * *ret_count. The last argument is the caller's array. */
int kv_read_leases(struct state *state, uint64_t from, size_t count, struct kv_lease *ret,
                   size_t *ret_count);
/* The keys of a lease that are >= from, at most `count`; the items have nothing else. None when
 * there is no such lease. */
int kv_read_lease_keys(struct state *state, uint64_t lease, struct bytes from, size_t count,
                       struct kv_list *ret);

/* The version of the peers' protocol that a member must speak to understand what was applied; on
 * any thread. */
uint32_t kv_protocol(const struct state *state);

/* A transaction without writes. It starts zeroed, and must be deinitialized. */
struct kv_transaction {
    Raftkv__V1__TransactionResponse *response;
    size_t items, bytes; /* in the response so far */

    /* Private: the comparison or list that the last slice did not finish. */
    struct buffer compare_resume;
    bool compared_any;
    struct kv_list list;
};
/* Returns 0, KV_AGAIN, KV_FUTURE_REVISION, ERROR_COMPACTED or a kv_limit. */
int kv_read_transaction(struct kv_slice *slice, const Raftkv__V1__TransactionRequest *request,
                        struct kv_transaction *transaction);
void kv_transaction_deinit(struct kv_transaction *transaction);

/* How many keys one entry removes of a range, at most, and how many bytes of them and their values,
 * but for the last one. */
struct kv_step {
    uint32_t keys;
    uint64_t bytes;
};

/* Encodes a command into a malloc'd buffer. */
void kv_encode_put(const uint8_t *key, size_t key_size, const uint8_t *value, size_t value_size,
                   uint8_t **ret_data, size_t *ret_size);
void kv_encode_delete(const uint8_t *key, size_t key_size, uint8_t **ret_data, size_t *ret_size);
void kv_encode_transaction(const Raftkv__V1__TransactionRequest *transaction, uint8_t **ret_data,
                           size_t *ret_size);
/* Appends Command.protocol and Command.response_limit to an encoded transaction. */
void kv_encode_rules(uint32_t protocol, uint32_t response_limit, uint8_t **data, size_t *size);
/* The arguments of these two are as in their commands. */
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
/* The revision of the oldest delete of a range that has keys left to remove; 0: there is none. */
int kv_next_range_delete(struct state *state, uint64_t *ret_revision);

/* A write of a session: appended to what one of the functions above has encoded. */
struct kv_session_write {
    uint64_t session, number, answered; /* as in Request */
};
void kv_encode_session(const struct kv_session_write *write, uint8_t **data, size_t *size);
/* Whose command it is, and by which users and roles it was allowed, as in Command; appended in the
 * same way. When those have changed since, kv_apply() says so (`roles_changed`), and nothing
 * happens.
 */
void kv_encode_asker(uint64_t user, uint64_t access, uint8_t **data, size_t *size);

/* A change of users or roles, whose body is one of these. */
void kv_encode_access(const Raftkv__V1__Command *command, uint8_t **ret_data, size_t *ret_size);
