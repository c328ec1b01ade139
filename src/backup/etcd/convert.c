/* Converts etcd's file to a backup. */
#include <endian.h>
#include <inttypes.h>
#include <sys/param.h>

#include "backup/etcd/appendix.h"
#include "backup/etcd/schema.h"
#include "base/escape.h"

struct conversion {
    const struct backup_context *context;
    struct backup_builder *builder;
    struct buffer leases; /* their IDs as uint64_t, ascending */
};

static void conversion_deinit(struct conversion *conversion) {
    backup_builder_free(conversion->builder);
    buffer_deinit(&conversion->leases);
}

static size_t count_leases(const struct conversion *conversion) {
    return conversion->leases.size / sizeof(uint64_t);
}

static int add_lease(void *data, const struct bolt_item *item, struct failure *failure) {
    _cleanup_(schema_free) Etcd__StoredLease *lease = NULL;
    struct conversion *conversion = data;
    uint64_t id, key;
    int r =
        schema_decode(&etcd__stored_lease__descriptor, item->value, item->offset, &lease, failure);

    if (r != 0)
        return r;
    id = (uint64_t)lease->id;
    key = htobe64(id);
    if (id == 0 || bytes_compare(item->key, (struct bytes){(const uint8_t *)&key, sizeof key}) != 0)
        return bolt_damaged(failure, item->offset, "a lease is stored under another ID.");
    if (count_leases(conversion) == LEASES_MAX)
        return failure_set(failure, ERROR_TOO_LARGE, "etcd has more than the limit of %d leases.",
                           LEASES_MAX);
    buffer_append(&conversion->leases, &id, sizeof id);
    return backup_builder_add_etcd_lease(conversion->builder, lease->id, lease->ttl, failure);
}

static int compare_ids(const void *a, const void *b) {
    const uint64_t left = *(const uint64_t *)a, right = *(const uint64_t *)b;

    return (left > right) - (left < right);
}

/* Returns the key's lease, or 0 with a warning if that lease is missing. In etcd, such a key never
 * expires either. */
static uint64_t lease_of(const struct conversion *conversion, const Etcd__KeyValue *item) {
    const uint64_t id = (uint64_t)item->lease;
    _cleanup_free_ char *key = NULL;

    if (id == 0 ||
        (conversion->leases.data &&
         bsearch(&id, conversion->leases.data, count_leases(conversion), sizeof id, compare_ids)))
        return id;
    key = escape_excerpt((struct bytes){item->key.data, item->key.len});
    backup_warn(conversion->context,
                "The key %s is kept without a lease, because its lease %016" PRIx64
                " does not exist.",
                key, id);
    return 0;
}

static int add_key(void *data, const Etcd__KeyValue *item, struct failure *failure) {
    const struct conversion *conversion = data;
    const struct snapshot_record record = {
        .key = item->key.data,
        .key_size = item->key.len,
        .record = {(uint64_t)item->create_revision, (uint64_t)item->mod_revision,
                   (uint64_t)item->version, lease_of(conversion, item), item->value.data,
                   item->value.len},
    };

    return backup_builder_add_key(conversion->builder, &record, failure);
}

/* A later format may restrict access in ways that would be lost here. */
static int check_version(const struct etcd_file *file, struct failure *failure) {
    if (strverscmp(file->version, "3.8") < 0)
        return 0;
    return failure_set(failure, ERROR_UNSUPPORTED,
                       "The file has etcd's storage version %s, but only those up to 3.7 can be "
                       "read. Copy the running etcd with \"raftkvctl backup-etcd\".",
                       file->version);
}

int etcd_file_convert(const struct etcd_file *file, int output,
                      const struct backup_context *context, struct etcd_contents *ret,
                      struct failure *failure) {
    _cleanup_(conversion_deinit) struct conversion conversion = {.context = context};
    _cleanup_(etcd_keys_deinit) struct etcd_keys keys = {0};
    /* Require protocol 6, because earlier releases cannot check etcd's passwords. */
    _cleanup_(backup_header_deinit) struct backup_header header = {.snapshot.protocol =
                                                                       PROTOCOL_V6};
    struct etcd_contents contents = {0};
    struct backup_totals totals;
    int r = check_version(file, failure) ?: etcd_keys_sort(&keys, file, context, failure);

    if (r != 0)
        return r;
    /* With the bump, the revision of raftkv's own snapshot would seem to be ahead of the clock. */
    header.snapshot.index = file->is_restored ? keys.unbumped : keys.revision;
    contents.bump = keys.revision - header.snapshot.index;
    /* Members must convert to the same data. etcdutl resets the term, but etcdctl 3.4 keeps it. */
    header.snapshot.term = file->is_restored ? 1 : MAX(file->term, 1);
    r = file->appendix ? etcd_appendix_read_header(file, &header, failure) : 0;
    if (r != 0)
        return r;
    conversion.builder = backup_builder_new(output, &header, context);
    r = file->appendix ? etcd_appendix_read(file, conversion.builder, &conversion.leases, failure)
                       : bolt_walk(&file->bolt, "lease", add_lease, &conversion, failure);
    if (r == 0 && !context->keys_only)
        r = etcd_accounts_convert(file, header.snapshot.index, conversion.builder, context,
                                  &contents, failure);
    if (r == 0)
        r = etcd_keys_walk(&keys, add_key, &conversion, failure);
    if (r == 0)
        r = backup_builder_finish(conversion.builder, &totals, failure);
    if (r != 0)
        return r;
    contents.keys = totals.keys;
    contents.bytes = totals.bytes;
    contents.leases = totals.leases;
    *ret = contents;
    return 0;
}
