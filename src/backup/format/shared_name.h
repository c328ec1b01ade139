/* The names of the records that a state has besides its keys. Backups contain them too. */
#pragma once

#include "base/memory.h"

/* A name starts with one of these bytes, followed by a big-endian id, which is usually a lease's.
 * Within each kind, records therefore sort by id, and those of one lease are adjacent. In each
 * comment below, the text before the colon gives the rest of the name. The text after it gives the
 * record's content, with its size in bytes in parentheses. */
enum shared_kind {
    SHARED_ACCESS = 'E',  /* with the id 0: the revision at which users or roles changed last (8) */
    SHARED_ANSWER = 'A',  /* a lease's id and the write's number, big-endian: StoredAnswer */
    SHARED_CLOCK = 'T',   /* with the id 0: the lease clock at the last checkpoint (8) */
    SHARED_COUNT = 'C',   /* with the id 0: how many leases there are (8) */
    SHARED_DELETE = 'D',  /* a range delete's revision as the id: StoredDelete */
    SHARED_HISTORY = 'H', /* with the id 0: StoredHistory */
    SHARED_INVITATION = 'I', /* with its ID: StoredInvitation */
    SHARED_KEY = 'K',        /* a lease's id and one of its keys: the size of key and value (8) */
    SHARED_LEASE = 'L',      /* StoredLease */
    SHARED_MEMBERS = 'M',    /* with the id 0: StoredMembers */
    SHARED_OPEN = 'O',       /* with the id 0, while roles exist but are not enforced: 1 (8) */
    SHARED_PUT = 'P',  /* a range delete's revision, and a key put in its range since: empty */
    SHARED_ROLE = 'R', /* with the id 0, and its name: AccessRole */
    SHARED_USER = 'U', /* with the id 0, and its name: StoredUser */
    SHARED_TIME = 'W', /* with the id 0: the time of revisions (kv/mvcc/times.c) */
};

/* Builds a name. The result points into `memory`. */
struct bytes shared_name(enum shared_kind kind, uint64_t lease, struct bytes rest,
                         struct buffer *memory);
uint64_t shared_lease_of(struct bytes name);
struct bytes shared_key_of(struct bytes name); /* of a SHARED_KEY or SHARED_PUT */
