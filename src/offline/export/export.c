/*
 * 1. The first pass verifies the backup, writes the leases, and collects the users and roles.
 * 2. The second pass sorts the keys by their modify revision, under which etcd stores them.
 * 3. The backup's revision is marked as compacted. Otherwise etcd would answer a read at an earlier
 *    revision with only the keys that have not changed since.
 *
 * The file has no storage version, so every release of etcd assumes that the same or an earlier
 * release wrote it.
 */
#include "offline/export/export.h"

#include <endian.h>
#include <errno.h>
#include <inttypes.h>
#include <sys/param.h>
#include <unistd.h>

#include "backup/etcd/appendix.h"
#include "backup/format/stored_lease.h"
#include "base/check.h"
#include "base/escape.h"
#include "offline/export/accounts.h"
#include "proto/bytes.h"

/* etcd's defaults */
#define ETCD_QUOTA (UINT64_C(2) << 30)
enum { ETCD_REQUEST_SIZE = 1536 * 1024 };

enum { ASK_EVERY = 1024 * 1024 }; /* bytes between two calls of backup_may_continue() */

struct conversion {
    const struct backup_context *context;
    const struct etcd_export_options *options;
    const struct backup_header *header;
    struct backup_builder *appendix;
    struct bolt_writer writer;
    struct exported_accounts accounts;
    struct etcd_exported totals;
    /* For the warnings */
    uint64_t owned_leases, invitations, large_keys;
    char *first_large_key;
};

static void conversion_deinit(struct conversion *conversion) {
    backup_builder_free(conversion->appendix);
    bolt_writer_deinit(&conversion->writer);
    exported_accounts_deinit(&conversion->accounts);
    free(conversion->first_large_key);
}

/* ---- the first pass ---- */

static int write_lease(struct conversion *conversion, const struct snapshot_shared *record,
                       struct failure *failure) {
    Etcd__StoredLease lease = ETCD__STORED_LEASE__INIT;
    _cleanup_free_ uint8_t *encoded = NULL;
    Raftkv__V1__StoredLease stored;
    uint64_t key;
    size_t size;

    if (!lease_decode(record->name, record->data, &stored) || stored.ttl_ms > LEASE_TTL_MAX_MS)
        return export_refuse_record("lease", failure);
    lease.id = (int64_t)shared_lease_of(record->name);
    lease.ttl = (int64_t)howmany(stored.ttl_ms, 1000);
    conversion->totals.leases++;
    conversion->owned_leases += stored.user != 0;
    key = htobe64((uint64_t)lease.id);
    encoded = pack(&lease.base, 0, &size);
    return bolt_writer_add(&conversion->writer, (struct bytes){(const uint8_t *)&key, sizeof key},
                           (struct bytes){encoded, size}, failure);
}

static struct backup_builder *appendix_of(struct conversion *conversion) {
    if (!conversion->appendix)
        conversion->appendix =
            backup_builder_new(conversion->writer.fd, conversion->header, conversion->context);
    return conversion->appendix;
}

static int add_to_appendix(struct conversion *conversion, const struct snapshot_shared *record,
                           struct failure *failure) {
    if (record->name.data[0] == SHARED_USER || record->name.data[0] == SHARED_ROLE)
        return failure_set(failure, ERROR_UNSUPPORTED, EXPORT_HAS_ACCOUNTS);
    return etcd_appendix_add(appendix_of(conversion), record, failure);
}

static int take_shared(void *data, const struct snapshot_shared *record, struct failure *failure) {
    struct conversion *conversion = data;
    int r = conversion->options->is_spool ? add_to_appendix(conversion, record, failure) : 0;

    if (r != 0)
        return r;
    conversion->invitations += record->name.data[0] == SHARED_INVITATION;
    if (record->name.data[0] == SHARED_LEASE)
        return write_lease(conversion, record, failure);
    return exported_accounts_read(&conversion->accounts, record, failure);
}

static int verify_and_write_leases(struct conversion *conversion, struct backup_keys *backup,
                                   struct failure *failure) {
    int r;

    backup->shared = take_shared;
    backup->data = conversion;
    r = backup_keys_verify(backup, failure);
    backup->shared = NULL;
    backup->data = NULL;
    conversion->totals.revision = backup->summary.header.snapshot.index;
    return r ?: bolt_writer_end_bucket(&conversion->writer, "lease", failure);
}

static int write_accounts(struct conversion *conversion, const struct etcd_export_options *options,
                          struct failure *failure) {
    struct exported_accounts *accounts = &conversion->accounts;
    const bool enabled = !kv_access_is_open(accounts->access);
    int r = options->is_spool
                ? 0
                : options->get_root_hash(options->data, enabled, &accounts->root_hash, failure);

    if (r != 0)
        return r;
    check(accounts->root_hash || !enabled);
    conversion->totals.auth_enabled = enabled;
    return exported_accounts_write(accounts, &conversion->writer, &conversion->totals, failure);
}

/* ---- keys ---- */

static int collect_key(struct conversion *conversion, struct sorter *sorter,
                       const struct snapshot_record *item, struct failure *failure) {
    const struct state_record *record = &item->record;
    const uint64_t order = htobe64(record->modify_revision);
    Etcd__KeyValue message = ETCD__KEY_VALUE__INIT;

    message.key = bytes_field(item->key, item->key_size);
    message.value = bytes_field(record->value, record->value_size);
    message.create_revision = (int64_t)record->create_revision;
    message.mod_revision = (int64_t)record->modify_revision;
    message.version = (int64_t)record->version;
    message.lease = (int64_t)record->lease;
    conversion->totals.keys++;
    if (item->key_size + record->value_size > ETCD_REQUEST_SIZE && conversion->large_keys++ == 0)
        conversion->first_large_key = escape_excerpt(bytes_in(message.key));
    return bucket_collect(sorter, (struct bytes){(const uint8_t *)&order, sizeof order},
                          &message.base, failure);
}

static int write_sorted_keys(struct conversion *conversion, struct sorter *sorter, uint64_t total,
                             struct failure *failure) {
    struct bolt_writer *writer = &conversion->writer;
    const uint64_t latest = conversion->totals.revision;
    uint64_t revision = 0, place = 0, written = 0;
    uint8_t memory[SCHEMA_REVISION_SIZE];
    struct bytes order, value;
    int r;

    while ((r = sorter_next(sorter, &order, &value, failure)) == 0) {
        uint64_t number;

        memcpy(&number, order.data, sizeof number);
        place = be64toh(number) == revision ? place + 1 : 0;
        revision = be64toh(number);
        r = bolt_writer_add(writer, schema_write_revision(revision, place, memory), value, failure);
        if (r == 0 && written / ASK_EVERY != (written + value.size) / ASK_EVERY)
            r = backup_may_continue(conversion->context, failure);
        if (r != 0)
            return r;
        written += value.size;
        backup_show_progress(conversion->context, "writing the snapshot", written, total);
    }
    if (r != ERROR_NOT_FOUND)
        return r;
    if (revision == latest)
        return 0;
    /* etcdutl takes the snapshot's revision from the last change in it. So add an empty change at
     * that revision, as etcdutl's --bump-revision does. */
    return bolt_writer_add(writer, schema_write_revision(latest, 0, memory), (struct bytes){0},
                           failure);
}

static int write_keys(struct conversion *conversion, struct backup_keys *backup,
                      struct failure *failure) {
    _cleanup_(sorter_freep) struct sorter *sorter =
        sorter_new(conversion->context->temporary, EXPORT_SORTER_MEMORY);
    const struct snapshot_record *item;
    int r = 0;

    while (r == 0) {
        backup_show_progress(conversion->context, "sorting the keys", backup->file.offset,
                             backup->size);
        r = backup_keys_next(backup, &item, failure)
                ?: collect_key(conversion, sorter, item, failure);
    }
    if (r != ERROR_NOT_FOUND)
        return r;
    if (conversion->options->is_spool && ftruncate(backup->fd, 0) < 0)
        return -errno;
    return write_sorted_keys(conversion, sorter, backup->size, failure)
               ?: bolt_writer_end_bucket(&conversion->writer, "key", failure);
}

/* ---- the rest ---- */

/* etcd's restore replaces the raft index and term, and fills in the members. */
static int write_metadata(struct bolt_writer *writer, const struct snapshot_header *header,
                          struct failure *failure) {
    static const char *const empty[] = {"alarm", "cluster", "members", "members_removed"};
    uint8_t memory[SCHEMA_REVISION_SIZE];
    const struct bytes compacted = schema_write_revision(header->index, 0, memory);
    int r = bucket_add_number(writer, "consistent_index", 1, failure);

    if (r == 0)
        r = bolt_writer_add(writer, text_bytes("finishedCompactRev"), compacted, failure);
    if (r == 0)
        r = bolt_writer_add(writer, text_bytes("scheduledCompactRev"), compacted, failure);
    if (r == 0)
        r = bucket_add_number(writer, "term", header->term, failure);
    if (r == 0)
        r = bolt_writer_end_bucket(writer, "meta", failure);
    for (size_t i = 0; r == 0 && i < sizeof empty / sizeof *empty; i++)
        r = bolt_writer_end_bucket(writer, empty[i], failure);
    return r;
}

static void warn_of_differences(const struct conversion *conversion, uint64_t size) {
    const struct backup_context *context = conversion->context;

    if (conversion->owned_leases > 0)
        backup_warn(context,
                    "etcd does not record who owns a lease, so other users can renew or use it. "
                    "Leases that lose their owner: %" PRIu64 ".",
                    conversion->owned_leases);
    if (conversion->invitations > 0)
        backup_warn(context, "Invitations are left out, because etcd has none.");
    if (conversion->large_keys > 0)
        backup_warn(context,
                    "etcd serves a key with more than 1.5 MiB, but needs a higher "
                    "--max-request-bytes to write it again. Such keys: %" PRIu64
                    ", the first of which is %s.",
                    conversion->large_keys, conversion->first_large_key);
    if (size > ETCD_QUOTA / 4 * 3)
        backup_warn(context,
                    "The snapshot has %" PRIu64
                    " bytes. Start etcd with a --quota-backend-bytes well above that; by default, "
                    "it refuses writes at 2 GiB.",
                    size);
}

int etcd_export(struct backup_keys *backup, const struct etcd_export_options *options,
                struct etcd_exported *ret, struct failure *failure) {
    _cleanup_(conversion_deinit) struct conversion conversion = {
        .context = backup->context,
        .options = options,
        .header = &backup->summary.header,
        .writer.fd = options->output,
        .accounts.context = backup->context,
    };
    uint64_t size = 0;
    int r = verify_and_write_leases(&conversion, backup, failure);

    if (r == 0)
        r = write_accounts(&conversion, options, failure);
    if (r == 0)
        r = write_keys(&conversion, backup, failure);
    if (r == 0)
        r = write_metadata(&conversion.writer, &backup->summary.header.snapshot, failure);
    if (r == 0)
        r = bolt_writer_finish(&conversion.writer, &size, failure);
    if (r == 0)
        r = options->is_spool
                ? etcd_appendix_write(appendix_of(&conversion), options->output, &size, failure)
                : etcd_file_append_digest(options->output, size, backup->context, failure);
    if (r != 0)
        return r;
    warn_of_differences(&conversion, size);
    *ret = conversion.totals;
    ret->size = size;
    return 0;
}
