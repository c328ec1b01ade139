#include "raftkvctl/etcd/keyspace.h"

#include <inttypes.h>
#include <sys/param.h>

#include "base/escape.h"
#include "proto/bytes.h"
#include "raftkvctl/output/progress.h"

enum {
    PAGE_KEYS_FIRST = 8,
    PAGE_KEYS_MAX = 512,          /* etcd builds a page in memory, whatever its size */
    PAGE_BYTES = 4 * 1024 * 1024, /* the page size to aim for */
    RANGE_KEYS_MAX = 8 * PAGE_KEYS_MAX,
};

/*
 * The range of keys from which the next page is read. For every page, etcd counts all keys in the
 * requested range, so always requesting the rest of the keyspace would take quadratic time. A large
 * range is therefore narrowed to the prefix that the keys of the previous page have in common. When
 * all keys with that prefix have been read, the range is widened by shortening the prefix.
 */
struct cursor {
    struct buffer from, end;
    size_t limit;
    bool done;
};

static void cursor_deinit(struct cursor *cursor) {
    buffer_deinit(&cursor->from);
    buffer_deinit(&cursor->end);
}

void keyspace_prefix_end(struct bytes prefix, struct buffer *end) {
    while (prefix.size > 0 && prefix.data[prefix.size - 1] == 0xff)
        prefix.size--;
    buffer_set(end, prefix);
    if (prefix.size > 0)
        end->data[prefix.size - 1]++;
    else
        buffer_append(end, "", 1);
}

static void widen(struct cursor *cursor) {
    cursor->done = cursor->end.size == 1 && cursor->end.data[0] == 0;
    buffer_set(&cursor->from, buffer_bytes(&cursor->end));
    keyspace_prefix_end((struct bytes){cursor->from.data, cursor->from.size - 1}, &cursor->end);
}

static void advance(struct cursor *cursor, const Etcd__RangeResponse *page) {
    const ProtobufCBinaryData first = page->kvs[0]->key, last = page->kvs[page->n_kvs - 1]->key;
    size_t fitting = PAGE_BYTES * page->n_kvs / protobuf_c_message_get_packed_size(&page->base);
    size_t common = 0;

    cursor->limit = MIN(MIN(fitting + 1, 2 * cursor->limit), PAGE_KEYS_MAX);
    cursor->from.size = 0;
    buffer_append(&cursor->from, last.data, last.len);
    buffer_append(&cursor->from, "", 1);
    if (page->count <= RANGE_KEYS_MAX)
        return;
    while (common < MIN(first.len, last.len) && first.data[common] == last.data[common])
        common++;
    keyspace_prefix_end((struct bytes){last.data, common}, &cursor->end);
}

static int range(struct remote *remote, const Etcd__RangeRequest *request,
                 Etcd__RangeResponse **ret) {
    return remote_call(remote, "/etcdserverpb.KV/Range", &request->base,
                       &etcd__range_response__descriptor, ret);
}

int keyspace_read(struct remote *remote, struct keyspace *ret) {
    _cleanup_(remote_response_free) Etcd__RangeResponse *response = NULL;
    Etcd__RangeRequest request = ETCD__RANGE_REQUEST__INIT;
    int r;

    request.key = request.range_end = bytes_field("", 1);
    request.count_only = true;
    progress_phase("waiting for etcd");
    r = range(remote, &request, &response);
    if (r != 0)
        return r;
    if (!response->header || response->header->revision < 1)
        return failure_set(&remote->failure, ERROR_INTERNAL, "etcd did not report its revision.");
    *ret = (struct keyspace){
        .cluster_id = response->header->cluster_id,
        .term = MAX(response->header->raft_term, 1),
        .revision = (uint64_t)response->header->revision,
        .count = (uint64_t)response->count,
    };
    return 0;
}

/* Sets a failure that names the key whose value is too large to fit into a response. */
static void explain_huge_value(struct remote *remote, Etcd__RangeRequest *request) {
    _cleanup_(remote_response_free) Etcd__RangeResponse *page = NULL;
    _cleanup_free_ char *key = NULL;

    request->keys_only = true;
    if (range(remote, request, &page) != 0 || page->n_kvs == 0)
        return;
    key = escape_excerpt((struct bytes){page->kvs[0]->key.data, page->kvs[0]->key.len});
    failure_set(&remote->failure, ERROR_TOO_LARGE, "The value of %s exceeds the limit of %d bytes.",
                key, VALUE_SIZE_MAX);
}

static int read_page(struct remote *remote, uint64_t revision, struct cursor *cursor,
                     Etcd__RangeResponse **ret) {
    Etcd__RangeRequest request = ETCD__RANGE_REQUEST__INIT;

    request.key = bytes_field(cursor->from.data, cursor->from.size);
    request.range_end = bytes_field(cursor->end.data, cursor->end.size);
    request.revision = (int64_t)revision;
    for (;;) {
        int r;

        request.limit = (int64_t)cursor->limit;
        r = range(remote, &request, ret);
        if (r != ERROR_TOO_LARGE)
            return r;
        if (cursor->limit == 1) {
            explain_huge_value(remote, &request);
            return r;
        }
        cursor->limit = cursor->limit > PAGE_KEYS_FIRST ? PAGE_KEYS_FIRST : 1;
    }
}

static int visit_item(const Etcd__KeyValue *item, keyspace_visitor *visit, void *data) {
    const struct snapshot_record record = {
        .key = item->key.data,
        .key_size = item->key.len,
        .record.create_revision = (uint64_t)item->create_revision,
        .record.modify_revision = (uint64_t)item->mod_revision,
        .record.version = (uint64_t)item->version,
        .record.lease = (uint64_t)item->lease,
        .record.value = item->value.data,
        .record.value_size = item->value.len,
    };

    return visit(data, &record);
}

int keyspace_walk(struct remote *remote, const struct keyspace *keyspace, const char *phase,
                  keyspace_visitor *visit, void *data) {
    _cleanup_(cursor_deinit) struct cursor cursor = {.limit = PAGE_KEYS_FIRST};
    uint64_t count = 0;

    buffer_append(&cursor.from, "", 1);
    buffer_append(&cursor.end, "", 1);
    while (!cursor.done && count <= keyspace->count) {
        _cleanup_(remote_response_free) Etcd__RangeResponse *page = NULL;
        int r;

        progress_count(phase, count, keyspace->count, "keys");
        r = read_page(remote, keyspace->revision, &cursor, &page);
        for (size_t i = 0; r == 0 && i < page->n_kvs; i++)
            r = visit_item(page->kvs[i], visit, data);
        if (r != 0)
            return r;
        count += page->n_kvs;
        if (page->more && page->n_kvs > 0)
            advance(&cursor, page);
        else
            widen(&cursor);
    }
    if (count != keyspace->count)
        return failure_set(&remote->failure, ERROR_INTERNAL,
                           "etcd counted %" PRIu64 " keys at revision %" PRIu64
                           ", but sent %" PRIu64 ".",
                           keyspace->count, keyspace->revision, count);
    return 0;
}
