/*
 * Finds the latest version of each key, by sorting the changes by key. The sorter holds only each
 * change's location in the file, not its value. It keeps the changes of one key in the order of
 * their revisions, so the last change is the latest version.
 */
#include <openssl/sha.h>
#include <sys/param.h>

#include "backup/etcd/schema.h"
#include "base/sorter.h"

struct change_location {
    uint64_t offset;
    uint64_t size; /* 0: a delete */
};

/* Shortens a key that is too long for raftkv to its start and its hash. Such a key must be sorted
 * too, because a later change may delete it. */
static struct bytes shorten(struct bytes key,
                            uint8_t memory[static KEY_SIZE_MAX + SHA256_DIGEST_LENGTH]) {
    if (key.size <= KEY_SIZE_MAX)
        return key;
    memcpy(memory, key.data, KEY_SIZE_MAX);
    SHA256(key.data, key.size, memory + KEY_SIZE_MAX);
    return (struct bytes){memory, KEY_SIZE_MAX + SHA256_DIGEST_LENGTH};
}

static int add_change(void *data, const struct bolt_item *item, struct failure *failure) {
    _cleanup_(schema_free) Etcd__KeyValue *change = NULL;
    uint8_t memory[KEY_SIZE_MAX + SHA256_DIGEST_LENGTH];
    struct etcd_keys *keys = data;
    struct change_location location;
    uint64_t revision = 0;
    bool deletes = false;
    struct bytes key;
    int r = schema_read_revision(item->key, item->offset, &revision, &deletes, failure);

    keys->revision = MAX(keys->revision, revision);
    /* etcdutl's --bump-revision leaves an empty change, and schedules a compaction at it. */
    if (item->value.size > 0 || revision != keys->file->compacted)
        keys->unbumped = MAX(keys->unbumped, revision);
    if (r != 0 || item->value.size == 0)
        return r;
    r = schema_decode(&etcd__key_value__descriptor, item->value, item->offset, &change, failure);
    if (r != 0)
        return r;
    key = (struct bytes){change->key.data, change->key.len};
    if (key.size == 0 || (!deletes && (uint64_t)change->mod_revision != revision))
        return bolt_damaged(failure, item->offset, "a change has no key, or another revision.");
    keys->bytes += item->value.size;
    backup_show_progress(keys->context, "sorting etcd's keys", keys->bytes, keys->file->size);
    if (!backup_wants(keys->context, key))
        return 0;
    location = (struct change_location){item->offset, deletes ? 0 : item->value.size};
    return sorter_add(keys->changes, shorten(key, memory),
                      (struct bytes){(const uint8_t *)&location, sizeof location}, failure);
}

int etcd_keys_sort(struct etcd_keys *keys, const struct etcd_file *file,
                   const struct backup_context *context, struct failure *failure) {
    *keys = (struct etcd_keys){
        .file = file,
        .context = context,
        .revision = MAX(file->compacted, 1),
        .unbumped = MAX(file->last_compaction, 1),
        .changes = sorter_new(context->temporary, SORTER_MEMORY_DEFAULT),
    };
    return bolt_walk(&file->bolt, "key", add_change, keys, failure);
}

static int visit_change(const struct etcd_keys *keys, struct change_location location,
                        etcd_key_visitor *visit, void *data, struct failure *failure) {
    _cleanup_(buffer_deinit) struct buffer encoded = BUFFER_NULL;
    _cleanup_(schema_free) Etcd__KeyValue *change = NULL;
    int r;

    if (location.size == 0)
        return 0;
    r = bolt_read(keys->file->bolt.fd, location.offset, location.size, &encoded, failure);
    if (r == 0)
        r = schema_decode(&etcd__key_value__descriptor, buffer_bytes(&encoded), location.offset,
                          &change, failure);
    return r != 0 ? r : visit(data, change, failure);
}

int etcd_keys_walk(struct etcd_keys *keys, etcd_key_visitor *visit, void *data,
                   struct failure *failure) {
    _cleanup_(buffer_deinit) struct buffer last_key = BUFFER_NULL;
    struct change_location last = {0};
    struct bytes key, value;
    uint64_t passed = 0;
    int r;

    while ((r = sorter_next(keys->changes, &key, &value, failure)) == 0) {
        if (bytes_compare(key, buffer_bytes(&last_key)) != 0) {
            r = visit_change(keys, last, visit, data, failure);
            if (r != 0)
                return r;
            buffer_set(&last_key, key);
        }
        memcpy(&last, value.data, sizeof last);
        passed += last.size;
        backup_show_progress(keys->context, "reading etcd's keys", passed, keys->bytes);
    }
    return r == ERROR_NOT_FOUND ? visit_change(keys, last, visit, data, failure) : r;
}

void etcd_keys_deinit(struct etcd_keys *keys) {
    keys->changes = sorter_free(keys->changes);
}
