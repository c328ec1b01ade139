#include "backup/etcd/bolt.h"

#include <endian.h>
#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/param.h>
#include <unistd.h>

#include "backup/etcd/bolt_format.h"

enum { DEPTH_MAX = 32, BUCKETS_MAX = 64 };

static uint64_t number_at(const uint8_t *data, size_t size) {
    uint64_t number = 0;

    memcpy(&number, data, size);
    return le64toh(number);
}

int bolt_damaged(struct failure *failure, uint64_t offset, const char *format, ...) {
    char reason[256];
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(reason, sizeof reason, format, arguments);
    va_end(arguments);
    return failure_set(failure, ERROR_INVALID_ARGUMENT,
                       "etcd's file is damaged at byte %" PRIu64 ": %s", offset, reason);
}

int bolt_read(int fd, uint64_t offset, size_t size, struct buffer *buffer,
              struct failure *failure) {
    buffer->size = 0;
    buffer_reserve(buffer, size);
    while (buffer->size < size) {
        uint64_t at = offset + buffer->size;
        ssize_t n = TEMP_FAILURE_RETRY(
            pread(fd, buffer->data + buffer->size, size - buffer->size, (off_t)at));

        if (n == 0)
            return bolt_damaged(failure, at, "unexpected end of file.");
        if (n < 0) {
            int r = -errno;

            failure_set(failure, ERROR_INTERNAL, "Cannot read etcd's file at byte %" PRIu64 ": %s.",
                        at, strerror(-r));
            return r;
        }
        buffer->size += (size_t)n;
    }
    return 0;
}

/* ---- meta pages ---- */

struct meta {
    bool valid;
    uint32_t page_size;
    uint64_t root, pages, transaction;
};

bool bolt_matches(struct bytes head) {
    return head.size > 0 && memcmp(head.data, file_start, MIN(head.size, sizeof file_start)) == 0;
}

/* Reads the meta page at `offset` into *ret. If it is not valid, leaves *ret unchanged. */
static int read_meta(int fd, uint64_t offset, uint64_t file_size, struct meta *ret,
                     struct failure *failure) {
    _cleanup_(buffer_deinit) struct buffer page = BUFFER_NULL;
    const uint8_t *meta;
    uint32_t page_size;
    int r;

    if (offset + HEADER_SIZE + META_SIZE > file_size)
        return 0;
    r = bolt_read(fd, offset, HEADER_SIZE + META_SIZE, &page, failure);
    if (r != 0)
        return r;
    meta = page.data + HEADER_SIZE;
    page_size = (uint32_t)number_at(meta + 8, 4);
    if (memcmp(meta, file_start + HEADER_SIZE, 4) != 0 || number_at(meta + 4, 4) != VERSION)
        return 0; /* it is not a meta page of this format */
    if (number_at(meta + 56, 8) != fnv1a(meta, 56))
        return 0; /* its checksum is wrong */
    if (page_size < PAGE_SIZE_MIN || page_size > PAGE_SIZE_MAX)
        return 0;
    if (offset != 0 && offset != page_size)
        return 0; /* only the first two pages are meta pages */
    *ret = (struct meta){true, page_size, number_at(meta + 16, 8), number_at(meta + 40, 8),
                         number_at(meta + 48, 8)};
    return 0;
}

int bolt_open(struct bolt *ret, int fd, uint64_t size, struct failure *failure) {
    struct meta first = {0}, second = {0};
    const struct meta *meta;
    int r = read_meta(fd, 0, size, &first, failure);

    for (uint64_t at = PAGE_SIZE_MIN; r == 0 && at <= PAGE_SIZE_MAX && !second.valid; at *= 2)
        if (!first.valid || first.page_size == at)
            r = read_meta(fd, at, size, &second, failure);
    if (r != 0)
        return r;
    meta = !first.valid || second.transaction > first.transaction ? &second : &first;
    if (!meta->valid)
        return bolt_damaged(failure, 0, "it has no valid meta page of bbolt's version 2.");
    if (meta->pages > size / meta->page_size)
        return bolt_damaged(
            failure, size, "it ends there, but should have %" PRIu64 " pages of %" PRIu32 " bytes.",
            meta->pages, meta->page_size);
    *ret = (struct bolt){fd, meta->page_size, meta->pages, meta->root,
                         .lost_meta = !first.valid || !second.valid};
    return 0;
}

/* ---- trees ---- */

struct walk {
    const struct bolt *bolt;
    bool of_buckets;
    bolt_visitor *visit;
    void *data;
    struct failure *failure;
    uint64_t pages_read, items;
    struct buffer last_key;
    struct buffer fetched;
};

/* A page together with its overflow pages, or the inline leaf in the value of a bucket. */
struct tree_node {
    uint64_t offset, size;
    struct bytes start; /* what is in memory: at least the header */
};

static void walk_deinit(struct walk *walk) {
    buffer_deinit(&walk->last_key);
    buffer_deinit(&walk->fetched);
}

/* The bytes are valid until the next call. */
static int fetch(struct walk *walk, const struct tree_node *node, uint64_t position, size_t size,
                 const uint8_t **ret) {
    int r = 0;

    *ret = node->start.data;
    if (position + size > node->size)
        return bolt_damaged(walk->failure, node->offset, "an element is outside its page.");
    if (position + size <= node->start.size) {
        *ret += position;
        return 0;
    }
    r = bolt_read(walk->bolt->fd, node->offset + position, size, &walk->fetched, walk->failure);
    *ret = walk->fetched.data;
    return r;
}

static int visit_item(struct walk *walk, const struct bolt_item *item, bool is_bucket) {
    if (is_bucket != walk->of_buckets)
        return bolt_damaged(walk->failure, item->offset,
                            is_bucket ? "a bucket is inside another." : "a key is in no bucket.");
    if (is_bucket && walk->items == BUCKETS_MAX)
        return bolt_damaged(walk->failure, item->offset, "there are more than %d buckets.",
                            BUCKETS_MAX);
    if (bytes_compare(buffer_bytes(&walk->last_key), item->key) >= 0)
        return bolt_damaged(walk->failure, item->offset, "a key is empty or out of order.");
    buffer_set(&walk->last_key, item->key);
    walk->items++;
    return walk->visit(walk->data, item, walk->failure);
}

/* Reads an item, and advances *unused to its end. An item that starts before *unused overlaps the
 * previous one, and is refused: overlapping items could make a small file very slow to read. */
static int read_item(struct walk *walk, const struct tree_node *node, uint64_t element_position,
                     const uint8_t *element, uint64_t *unused) {
    const bool is_bucket = number_at(element, 4) & FLAG_BUCKET;
    const uint64_t position = element_position + number_at(element + 4, 4);
    const size_t key_size = number_at(element + 8, 4), value_size = number_at(element + 12, 4);
    const uint8_t *key;
    int r;

    if (position < *unused)
        return bolt_damaged(walk->failure, node->offset, "the elements of a page overlap.");
    if (key_size > BOLT_KEY_MAX || value_size > BOLT_VALUE_MAX)
        return bolt_damaged(walk->failure, node->offset,
                            "a key has %zu bytes and its value %zu; the limits are %d and %d.",
                            key_size, value_size, BOLT_KEY_MAX, BOLT_VALUE_MAX);
    *unused = position + key_size + value_size;
    r = fetch(walk, node, position, key_size + value_size, &key);
    if (r != 0)
        return r;
    return visit_item(walk,
                      &(struct bolt_item){{key, key_size},
                                          {key + key_size, value_size},
                                          node->offset + position + key_size},
                      is_bucket);
}

static int walk_page(struct walk *walk, uint64_t number, uint64_t named_at, unsigned depth);

static int walk_node(struct walk *walk, const struct tree_node *node, unsigned depth) {
    const uint64_t type = number_at(node->start.data + 8, 2);
    const uint64_t count = number_at(node->start.data + 10, 2);
    uint64_t unused = HEADER_SIZE + count * ELEMENT_SIZE;
    int r = 0;

    if (type != TYPE_LEAF && (type != TYPE_BRANCH || count == 0))
        return bolt_damaged(walk->failure, node->offset, "a page is neither a leaf nor a branch.");
    for (uint64_t i = 0; r == 0 && i < count; i++) {
        const uint64_t position = HEADER_SIZE + i * ELEMENT_SIZE;
        const uint8_t *element;

        r = fetch(walk, node, position, ELEMENT_SIZE, &element);
        if (r == 0 && type == TYPE_LEAF)
            r = read_item(walk, node, position, element, &unused);
        else if (r == 0)
            r = walk_page(walk, number_at(element + 8, 8), node->offset + position, depth + 1);
    }
    return r;
}

static int walk_page(struct walk *walk, uint64_t number, uint64_t named_at, unsigned depth) {
    const struct bolt *bolt = walk->bolt;
    _cleanup_(buffer_deinit) struct buffer page = BUFFER_NULL;
    uint64_t offset, length;
    int r;

    if (number < FIRST_DATA_PAGE || number >= bolt->pages)
        return bolt_damaged(walk->failure, named_at, "there is no data page %" PRIu64 ".", number);
    offset = number * bolt->page_size;
    r = bolt_read(bolt->fd, offset, bolt->page_size, &page, walk->failure);
    if (r != 0)
        return r;
    length = 1 + number_at(page.data + 12, 4);
    if (number_at(page.data, 8) != number || length > bolt->pages - number)
        return bolt_damaged(walk->failure, offset, "page %" PRIu64 " has an invalid header.",
                            number);
    walk->pages_read += length;
    if (depth > DEPTH_MAX || walk->pages_read > bolt->pages)
        return bolt_damaged(walk->failure, named_at, "the pages do not form a tree.");
    return walk_node(
        walk, &(struct tree_node){offset, length * bolt->page_size, buffer_bytes(&page)}, depth);
}

int bolt_walk_buckets(const struct bolt *bolt, bolt_visitor *visit, void *data,
                      struct failure *failure) {
    _cleanup_(walk_deinit) struct walk walk = {
        .bolt = bolt, .of_buckets = true, .visit = visit, .data = data, .failure = failure};

    return walk_page(&walk, bolt->root, 0, 0);
}

int bolt_walk_bucket(const struct bolt *bolt, const struct bolt_item *bucket, bolt_visitor *visit,
                     void *data, struct failure *failure) {
    _cleanup_(walk_deinit) struct walk walk = {
        .bolt = bolt, .visit = visit, .data = data, .failure = failure};
    const struct bytes value = bucket->value;
    struct tree_node leaf;

    if (value.size >= BUCKET_HEADER_SIZE && number_at(value.data, 8) != 0)
        return walk_page(&walk, number_at(value.data, 8), bucket->offset, 0);
    if (value.size < BUCKET_HEADER_SIZE + HEADER_SIZE)
        return bolt_damaged(failure, bucket->offset, "a bucket is too short.");
    leaf.offset = bucket->offset + BUCKET_HEADER_SIZE;
    leaf.size = value.size - BUCKET_HEADER_SIZE;
    leaf.start = (struct bytes){value.data + BUCKET_HEADER_SIZE, leaf.size};
    return walk_node(&walk, &leaf, 0);
}

struct search {
    const struct bolt *bolt;
    struct bytes name;
    bolt_visitor *visit;
    void *data;
};

static int walk_if_named(void *data, const struct bolt_item *bucket, struct failure *failure) {
    const struct search *search = data;

    if (bytes_compare(bucket->key, search->name) != 0)
        return 0;
    return bolt_walk_bucket(search->bolt, bucket, search->visit, search->data, failure);
}

int bolt_walk(const struct bolt *bolt, const char *name, bolt_visitor *visit, void *data,
              struct failure *failure) {
    struct search search = {bolt, {(const uint8_t *)name, strlen(name)}, visit, data};

    return bolt_walk_buckets(bolt, walk_if_named, &search, failure);
}
