/* The steps of a conversion, which export.c applies to a file, and stream.c to a node's chunks. */
#pragma once

#include "offline/export/accounts.h"

/* The caller sets the first three members, writer.fd and accounts.context, and zeroes the rest. */
struct conversion {
    const struct backup_context *context;
    struct backup_keys *backup;
    struct sorter *keys; /* owned; by modify revision */
    struct bolt_writer writer;
    struct exported_accounts accounts;
    struct etcd_exported totals;
    uint64_t revision, place; /* of the key that was written last */
    /* For the warnings */
    uint64_t owned_leases, invitations, large_keys;
    char *first_large_key;
};

void conversion_deinit(struct conversion *conversion);

/* Each shared record, and then the end of them. `data` is the conversion. */
[[nodiscard]] int conversion_add_shared(void *data, const struct snapshot_shared *record,
                                        struct failure *failure);
[[nodiscard]] int conversion_end_shared(struct conversion *conversion, struct failure *failure);
/* Collects a key, which may be one that a range tombstone hides. */
[[nodiscard]] int conversion_add_key(struct conversion *conversion,
                                     const struct snapshot_record *item, struct failure *failure);
/* After all of the above: writes the next part of the keys, about 1 MiB. Returns ERROR_NOT_FOUND
 * if that part was the last. */
[[nodiscard]] int conversion_write_keys(struct conversion *conversion, struct failure *failure);
/* Completes the database, and sets totals.size. */
[[nodiscard]] int conversion_finish(struct conversion *conversion, struct failure *failure);
