/* Children are written before their parents, and the meta pages last. */
#include "backup/etcd/bolt_write.h"

#include <endian.h>
#include <errno.h>
#include <sys/param.h>
#include <unistd.h>

#include "backup/etcd/bolt_format.h"
#include "base/file.h"

enum {
    WRITTEN_PAGE_SIZE = 4096,
    /* With leaves of one page, values of just over half a page would double the file's size. */
    LEAF_SIZE = 8 * WRITTEN_PAGE_SIZE,
    CHILDREN_MAX = 120, /* a branch with that many of etcd's revisions fits into one page */
};

/* With this value, bbolt finds the free pages itself when it opens the file. */
constexpr uint64_t NO_FREE_LIST = UINT64_MAX;

struct element {
    size_t offset, key_size, value_size; /* in the data */
    uint64_t child;                      /* in a branch */
};

enum node_kind { NODE_BRANCH, NODE_ITEMS, NODE_BUCKETS };

int bolt_write(int fd, uint64_t offset, struct bytes data, struct failure *failure) {
    int r = lseek(fd, (off_t)offset, SEEK_SET) < 0 ? -errno : fd_write(fd, data);

    if (r < 0)
        failure_set(failure, ERROR_INTERNAL, "Cannot write the snapshot for etcd: %s.",
                    strerror(-r));
    return r;
}

/* ---- lists of elements ---- */

static size_t count_elements(const struct bolt_elements *elements) {
    return elements->list.size / sizeof(struct element);
}

static const struct element *element_at(const struct bolt_elements *elements, size_t index) {
    return (const struct element *)elements->list.data + index;
}

static struct bytes key_of(const struct bolt_elements *elements, const struct element *element) {
    return (struct bytes){elements->data.data + element->offset, element->key_size};
}

static void add_element(struct bolt_elements *elements, struct bytes key, struct bytes value,
                        uint64_t child) {
    const struct element element = {elements->data.size, key.size, value.size, child};

    buffer_append(&elements->list, &element, sizeof element);
    buffer_append(&elements->data, key.data, key.size);
    buffer_append(&elements->data, value.data, value.size);
}

static void elements_deinit(struct bolt_elements *elements) {
    buffer_deinit(&elements->list);
    buffer_deinit(&elements->data);
}

/* ---- pages ---- */

static uint64_t next_page(const struct bolt_writer *writer) {
    return FIRST_DATA_PAGE + writer->data_pages;
}

uint64_t bolt_writer_offset(const struct bolt_writer *writer) {
    return next_page(writer) * WRITTEN_PAGE_SIZE;
}

static void append_number(struct buffer *page, uint64_t number, size_t size) {
    number = htole64(number);
    buffer_append(page, &number, size);
}

static void begin_page(struct buffer *page, uint64_t number, unsigned type, size_t count,
                       size_t length) {
    page->size = 0;
    append_number(page, number, 8);
    append_number(page, type, 2);
    append_number(page, count, 2);
    append_number(page, length - 1, 4);
}

static int write_page(struct bolt_writer *writer, uint64_t number, struct failure *failure) {
    static const uint8_t zeros[WRITTEN_PAGE_SIZE];

    buffer_append(&writer->page, zeros, -writer->page.size % WRITTEN_PAGE_SIZE);
    if (!writer->diverted)
        return bolt_write(writer->fd, number * WRITTEN_PAGE_SIZE, buffer_bytes(&writer->page),
                          failure);
    buffer_append(writer->diverted, writer->page.data, writer->page.size);
    return 0;
}

static size_t data_size(const struct element *element) {
    return element->key_size + element->value_size;
}

/* Writes the elements from index `first` up to, but not including, `end` as the next page. */
static int write_node(struct bolt_writer *writer, enum node_kind kind,
                      const struct bolt_elements *elements, size_t first, size_t end,
                      struct failure *failure) {
    const uint64_t number = next_page(writer);
    struct buffer *page = &writer->page;
    size_t position = HEADER_SIZE + (end - first) * ELEMENT_SIZE, size = position, length;

    for (size_t i = first; i < end; i++)
        size += data_size(element_at(elements, i));
    length = howmany(size, WRITTEN_PAGE_SIZE);
    begin_page(page, number, kind == NODE_BRANCH ? TYPE_BRANCH : TYPE_LEAF, end - first, length);
    for (size_t i = first; i < end; i++) {
        const struct element *element = element_at(elements, i);
        const size_t distance = position - page->size;

        if (kind != NODE_BRANCH)
            append_number(page, kind == NODE_BUCKETS ? FLAG_BUCKET : 0, 4);
        append_number(page, distance, 4);
        append_number(page, element->key_size, 4);
        if (kind == NODE_BRANCH)
            append_number(page, element->child, 8);
        else
            append_number(page, element->value_size, 4);
        position += data_size(element);
    }
    for (size_t i = first; i < end; i++) {
        const struct element *element = element_at(elements, i);

        buffer_append(page, elements->data.data + element->offset, data_size(element));
    }
    writer->data_pages += length;
    return write_page(writer, number, failure);
}

/* ---- buckets ---- */

static int write_leaf(struct bolt_writer *writer, struct failure *failure) {
    struct bolt_elements *leaf = &writer->leaf;
    const size_t count = count_elements(leaf);
    const struct bytes none = {0};
    int r;

    add_element(&writer->leaves, count > 0 ? key_of(leaf, element_at(leaf, 0)) : none, none,
                next_page(writer));
    r = write_node(writer, NODE_ITEMS, leaf, 0, count, failure);
    leaf->list.size = leaf->data.size = 0;
    return r;
}

int bolt_writer_add(struct bolt_writer *writer, struct bytes key, struct bytes value,
                    struct failure *failure) {
    const size_t count = count_elements(&writer->leaf);
    const size_t size =
        HEADER_SIZE + (count + 1) * ELEMENT_SIZE + writer->leaf.data.size + key.size + value.size;
    int r = count > 0 && size > LEAF_SIZE ? write_leaf(writer, failure) : 0;

    if (r == 0)
        add_element(&writer->leaf, key, value, 0);
    return r;
}

/* Replaces a level of the tree with the one above it. The children are spread evenly among the
 * parents, because bbolt panics when it rebalances below a branch that has a single child. */
static int write_parents(struct bolt_writer *writer, struct bolt_elements *level,
                         struct failure *failure) {
    _cleanup_(elements_deinit) struct bolt_elements children = *level;
    const size_t count = count_elements(&children), parents = howmany(count, CHILDREN_MAX);
    int r = 0;

    *level = (struct bolt_elements){0};
    for (size_t i = 0; r == 0 && i < parents; i++) {
        const size_t first = i * count / parents, end = (i + 1) * count / parents;

        add_element(level, key_of(&children, element_at(&children, first)), (struct bytes){0},
                    next_page(writer));
        r = write_node(writer, NODE_BRANCH, &children, first, end, failure);
    }
    return r;
}

int bolt_writer_end_bucket(struct bolt_writer *writer, const char *name, struct failure *failure) {
    struct bolt_elements *level = &writer->leaves;
    uint64_t header[BUCKET_HEADER_SIZE / sizeof(uint64_t)] = {0};
    int r = write_leaf(writer, failure);

    while (r == 0 && count_elements(level) > 1)
        r = write_parents(writer, level, failure);
    if (r != 0)
        return r;
    header[0] = htole64(element_at(level, 0)->child);
    add_element(&writer->buckets, text_bytes(name),
                (struct bytes){(const uint8_t *)header, sizeof header}, 0);
    level->list.size = level->data.size = 0;
    return 0;
}

/* ---- the whole file ---- */

static int write_meta(struct bolt_writer *writer, uint64_t number, uint64_t root,
                      struct failure *failure) {
    struct buffer *page = &writer->page;

    begin_page(page, number, TYPE_META, 0, 1);
    buffer_append(page, file_start + HEADER_SIZE, sizeof file_start - HEADER_SIZE);
    append_number(page, VERSION, 4);
    append_number(page, WRITTEN_PAGE_SIZE, 4);
    append_number(page, 0, 4); /* flags */
    append_number(page, root, 8);
    append_number(page, 0, 8); /* sequence */
    append_number(page, NO_FREE_LIST, 8);
    append_number(page, next_page(writer), 8);
    append_number(page, number, 8); /* transaction N writes the page N % 2 */
    append_number(page, fnv1a(page->data + HEADER_SIZE, page->size - HEADER_SIZE), 8);
    return write_page(writer, number, failure);
}

static int compare_elements(const void *a, const void *b, void *elements) {
    return bytes_compare(key_of(elements, a), key_of(elements, b));
}

int bolt_writer_finish(struct bolt_writer *writer, uint64_t *ret_size, struct failure *failure) {
    struct bolt_elements *buckets = &writer->buckets;
    const size_t count = count_elements(buckets);
    const uint64_t root = next_page(writer);
    int r;

    qsort_r(buckets->list.data, count, sizeof(struct element), compare_elements, buckets);
    r = write_node(writer, NODE_BUCKETS, buckets, 0, count, failure);
    for (uint64_t number = 0; r == 0 && number < FIRST_DATA_PAGE; number++)
        r = write_meta(writer, number, root, failure);
    if (r == 0)
        *ret_size = bolt_writer_offset(writer);
    return r;
}

void bolt_writer_deinit(struct bolt_writer *writer) {
    elements_deinit(&writer->leaf);
    elements_deinit(&writer->leaves);
    elements_deinit(&writer->buckets);
    buffer_deinit(&writer->page);
}
