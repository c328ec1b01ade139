/*
 * kv/core: the types and helpers that all parts of the state machine share: results, limits, key
 * ranges and shared records. It never reads or writes keys. May use base, proto, format and store.
 */
#pragma once

#include "base/memory.h"
#include "kv/core/limit.h"
#include "proto/unpack.h"

struct kv_access;

/* A key lease (kv/lease/leases.h) has got its first key, or has lost its last. */
struct kv_lease_use {
    uint64_t lease;
    bool has_keys;
};

/* What a command did. */
struct kv_result {
    /* ERROR_OK, or one of the errors below.
     *
     * ERROR_INTERNAL: no version of raftkv writes such an entry, so it is skipped.
     *
     * ERROR_TOO_LARGE: a transaction exceeds TRANSACTION_ANSWER_MAX, RANGE_DELETE_KEYS_MAX or
     * RANGE_DELETE_BYTES_MAX, and has no effect; or a lease exceeds LEASE_KEYS_MAX or
     * LEASE_BYTES_MAX.
     *
     * ERROR_BUSY: RANGE_DELETES_MAX range deletes are unfinished, or there are LEASES_MAX leases.
     *
     * ERROR_NOT_FOUND: the lease does not exist.
     *
     * ERROR_PERMISSION_DENIED: the lease that was to end has a key that its owner may no longer
     * write, or `roles_changed` is set.
     *
     * Writes of sessions can also have the errors of kv/write/session.h, and changes of users and
     * roles those of access_write(). */
    enum error_code code;
    enum kv_limit limit; /* the limit that was exceeded; unknown for a session's repeated write */
    Raftkv__V1__ErrorReason reason; /* KEY_NOT_FOUND, FUTURE_REVISION or NONE */
    /* The lease belongs to another user. `code` is then ERROR_NOT_FOUND, to match the answers that
     * sessions have stored for this case in all releases. */
    bool foreign_lease;
    bool roles_changed; /* the roles have changed since the command was authorized */
    /* The entry's index. For a session's repeated write, this and the rest of the answer are those
     * of the first write. */
    uint64_t revision;
    uint64_t lease; /* for a grant: the new lease's ID, or 0 if the ID equals `revision` */
    bool existed;   /* put and delete: the key was there before */
    /* The next three fields report what this entry did to leases, so they are 0 for a session's
     * repeated write. */
    uint64_t granted_ttl_ms;    /* the TTL of the lease that was granted */
    uint64_t granted_to;        /* the granted lease's owner, as in Command.user */
    uint64_t ended_lease;       /* the ID of the lease that has ended */
    uint64_t unrenewable_lease; /* a lease that got a key which its owner may not write */
    bool unrenewable_others;    /* further leases also got such a key */
    struct buffer lease_uses;   /* of struct kv_lease_use, in order */
    /* The work of applying the entry, counted as in struct kv_slice. The count can differ between
     * members. It is 0 for a plain put or delete. */
    uint64_t work;
    struct kv_access *access; /* the new users and roles; NULL: unchanged */
    /* The number of keys in the lease that the command has ended or tried to end. For a range
     * delete, see `range_delete`. */
    uint64_t deleted;
    /* The revision of the range delete that the entry has started or continued. `deleted` is the
     * number of keys that it has removed so far. */
    uint64_t range_delete;
    bool keys_left;                     /* the range delete needs further entries */
    bool changed;                       /* the command has added to the history */
    uint64_t time;                      /* the command's time (kv/mvcc/times.h); 0: none */
    bool new_time;                      /* the command has changed the recorded time */
    bool clock_step;                    /* as in Command */
    bool compacted;                     /* the command was a history compaction */
    bool history_agreed;                /* StoredHistory.agreed after the compaction */
    uint64_t next_range_delete;         /* the range delete that needs an entry next; 0: none */
    Raftkv__V1__StoredMembers *members; /* the new member records; NULL: unchanged */
    Raftkv__V1__Invitation *invitation; /* the invitation after the command; may be NULL */
    /* NULL unless the command was a transaction. kv_result_deinit() frees it. */
    Raftkv__V1__TransactionResponse *transaction;
};
