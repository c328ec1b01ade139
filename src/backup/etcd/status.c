/* etcdutl's hash is the CRC-32C of the names, keys and values of all buckets. */
#include "backup/etcd/schema.h"
#include "base/crc32c.h"

struct tally {
    const struct bolt *bolt;
    bool in_changes;
    struct etcd_status status;
};

static int add_item(void *data, const struct bolt_item *item, struct failure *failure) {
    struct tally *tally = data;
    struct etcd_status *status = &tally->status;
    bool deletes;

    status->hash = crc32c(status->hash, item->key.data, item->key.size);
    status->hash = crc32c(status->hash, item->value.data, item->value.size);
    status->keys++;
    if (!tally->in_changes)
        return 0;
    return schema_read_revision(item->key, item->offset, &status->revision, &deletes, failure);
}

static int add_bucket(void *data, const struct bolt_item *bucket, struct failure *failure) {
    struct tally *tally = data;

    tally->status.hash = crc32c(tally->status.hash, bucket->key.data, bucket->key.size);
    tally->in_changes = schema_is_named(bucket->key, "key");
    return bolt_walk_bucket(tally->bolt, bucket, add_item, tally, failure);
}

static int add_key(void *data, const Etcd__KeyValue *item, struct failure *) {
    struct etcd_status *status = data;

    status->hash = crc32c(status->hash, item->key.data, item->key.len);
    status->hash = crc32c(status->hash, item->value.data, item->value.len);
    status->keys++;
    return 0;
}

int etcd_file_status(const struct etcd_file *file, const struct backup_context *context,
                     struct etcd_status *ret, struct failure *failure) {
    _cleanup_(etcd_keys_deinit) struct etcd_keys keys = {0};
    struct tally tally = {.bolt = &file->bolt,
                          .status.size = file->bolt.pages * file->bolt.page_size};
    struct etcd_status of_keys = {.size = file->size};
    int r = bolt_walk_buckets(&file->bolt, add_bucket, &tally, failure);

    /* etcd 3.6 counts the keys that exist, and earlier versions the items of all buckets. */
    if (r == 0 && (file->version[0] || file->appendix)) {
        r = etcd_keys_sort(&keys, file, context, failure)
                ?: etcd_keys_walk(&keys, add_key, &of_keys, failure);
        of_keys.revision = tally.status.revision;
        tally.status.keys = of_keys.keys;
    }
    if (r == 0)
        *ret = file->appendix ? of_keys : tally.status;
    return r;
}
