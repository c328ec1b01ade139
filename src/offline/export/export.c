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
#include <inttypes.h>
#include <stdcountof.h>
#include <sys/param.h>

#include "backup/format/stored_lease.h"
#include "base/check.h"
#include "base/escape.h"
#include "offline/export/conversion.h"
#include "proto/bytes.h"

/* etcd's defaults */
constexpr uint64_t ETCD_QUOTA = UINT64_C(2) << 30;
enum { ETCD_REQUEST_SIZE = 1536 * 1024 };

enum { PART_SIZE = 1024 * 1024 };

void conversion_deinit(struct conversion *conversion) {
    sorter_free(conversion->keys);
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

int conversion_add_shared(void *data, const struct snapshot_shared *record,
                          struct failure *failure) {
    struct conversion *conversion = data;

    conversion->invitations += record->name.data[0] == SHARED_INVITATION;
    if (record->name.data[0] == SHARED_LEASE)
        return write_lease(conversion, record, failure);
    return exported_accounts_read(&conversion->accounts, record, failure);
}

int conversion_end_shared(struct conversion *conversion, struct failure *failure) {
    conversion->totals.revision = conversion->backup->summary.header.snapshot.index;
    return bolt_writer_end_bucket(&conversion->writer, "lease", failure)
               ?: exported_accounts_write(&conversion->accounts, &conversion->writer,
                                          &conversion->totals, failure);
}

static int verify_and_write_shared(struct conversion *conversion,
                                   const struct etcd_export_options *options,
                                   struct failure *failure) {
    struct exported_accounts *accounts = &conversion->accounts;
    struct backup_keys *backup = conversion->backup;
    bool enabled;
    int r;

    backup->shared = conversion_add_shared;
    backup->data = conversion;
    r = backup_keys_verify(backup, failure);
    backup->shared = NULL;
    backup->data = NULL;
    if (r != 0)
        return r;
    enabled = conversion->totals.auth_enabled = !kv_access_is_open(accounts->access);
    r = options->get_root_hash(options->data, enabled, &accounts->root_hash, failure);
    if (r != 0)
        return r;
    check(accounts->root_hash || !enabled);
    return conversion_end_shared(conversion, failure);
}

/* ---- keys ---- */

int conversion_add_key(struct conversion *conversion, const struct snapshot_record *item,
                       struct failure *failure) {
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
    return sorter_add_message(conversion->keys,
                              (struct bytes){(const uint8_t *)&order, sizeof order}, &message.base,
                              failure);
}

static int write_key(struct conversion *conversion, struct bytes order, struct bytes value,
                     struct failure *failure) {
    uint8_t memory[SCHEMA_REVISION_SIZE];
    uint64_t revision;

    memcpy(&revision, order.data, sizeof revision);
    revision = be64toh(revision);
    if (conversion->backup->tombstones_count > 0) {
        _cleanup_(schema_free) Etcd__KeyValue *item =
            etcd__key_value__unpack(NULL, value.size, value.data);

        check(item);
        if (backup_keys_hides(conversion->backup, bytes_in(item->key), revision))
            return 0;
    }
    conversion->place = revision == conversion->revision ? conversion->place + 1 : 0;
    conversion->revision = revision;
    return bolt_writer_add(&conversion->writer,
                           schema_write_revision(revision, conversion->place, memory), value,
                           failure);
}

int conversion_write_keys(struct conversion *conversion, struct failure *failure) {
    const uint64_t latest = conversion->totals.revision;
    uint8_t memory[SCHEMA_REVISION_SIZE];
    struct bytes order, value = {0};
    int r = backup_may_continue(conversion->context, failure);

    for (size_t size = 0; r == 0 && size < PART_SIZE; size += value.size)
        r = sorter_next(conversion->keys, &order, &value, failure)
                ?: write_key(conversion, order, value, failure);
    if (r != ERROR_NOT_FOUND || conversion->revision == latest)
        return r;
    /* etcdutl takes the snapshot's revision from the last change in it. So add an empty change at
     * that revision, as etcdutl's --bump-revision does. */
    return bolt_writer_add(&conversion->writer, schema_write_revision(latest, 0, memory),
                           (struct bytes){0}, failure)
               ?: ERROR_NOT_FOUND;
}

static int sort_and_write_keys(struct conversion *conversion, struct failure *failure) {
    struct backup_keys *backup = conversion->backup;
    const struct snapshot_record *item;
    int r = 0;

    while (r == 0) {
        backup_show_progress(conversion->context, "sorting the keys", backup->file.offset,
                             backup->size);
        r = backup_keys_next(backup, &item, failure)
                ?: conversion_add_key(conversion, item, failure);
    }
    if (r != ERROR_NOT_FOUND)
        return r;
    while ((r = conversion_write_keys(conversion, failure)) == 0)
        backup_show_progress(conversion->context, "writing the snapshot",
                             MIN(bolt_writer_offset(&conversion->writer), backup->size),
                             backup->size);
    return r == ERROR_NOT_FOUND ? 0 : r;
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
    for (size_t i = 0; r == 0 && i < countof(empty); i++)
        r = bolt_writer_end_bucket(writer, empty[i], failure);
    return r;
}

int conversion_finish(struct conversion *conversion, struct failure *failure) {
    struct bolt_writer *writer = &conversion->writer;
    int r = bolt_writer_end_bucket(writer, "key", failure)
                ?: write_metadata(writer, &conversion->backup->summary.header.snapshot, failure);

    return r ?: bolt_writer_finish(writer, &conversion->totals.size, failure);
}

static void warn_of_differences(const struct conversion *conversion) {
    const struct backup_context *context = conversion->context;
    const uint64_t size = conversion->totals.size;

    if (conversion->owned_leases > 0)
        backup_warn_of_loss(
            context,
            "etcd does not record who owns a lease, so other users can renew or use it. "
            "Leases that lose their owner: %" PRIu64 ".",
            conversion->owned_leases);
    if (conversion->invitations > 0)
        backup_warn_of_loss(context, "Invitations are left out, because etcd has none.");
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
        .backup = backup,
        .keys = sorter_new(backup->context->temporary, EXPORT_SORTER_MEMORY),
        .writer.fd = options->output,
        .accounts.context = backup->context,
    };
    int r = verify_and_write_shared(&conversion, options, failure);

    if (r == 0)
        r = sort_and_write_keys(&conversion, failure);
    if (r == 0)
        r = conversion_finish(&conversion, failure);
    if (r == 0)
        r = etcd_file_append_digest(options->output, conversion.totals.size, backup->context,
                                    failure);
    if (r != 0)
        return r;
    warn_of_differences(&conversion);
    *ret = conversion.totals;
    return 0;
}
