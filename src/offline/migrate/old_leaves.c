#include "offline/migrate/old_leaves.h"

#include <errno.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/limits.h"
#include "offline/migrate/overlay.h"

enum { NO_PAGE = 0, ROOT_PAGE = 1 };
enum { PAGE_LEAF = 5, PAGE_OVERFLOW = 7 };
enum { ITEM_INLINE = 1, ITEM_OVERFLOW = 3, ITEM_DELETED = 0x80 };
enum { PAGE_HEADER_SIZE = 32, ITEM_HEADER_SIZE = 3, ITEM_SIZE_MAX = 2 * VALUE_SIZE_MAX };

/* A page of Berkeley DB with a checksum, in the machine's byte order. */
union page {
    uint8_t bytes[OLD_PAGE_SIZE];
    struct {
        uint32_t lsn[2], number, previous, next;
        uint16_t items;
        uint16_t size; /* of the data on an overflow page */
        uint8_t level, type, checksum[6];
        uint16_t offsets[(OLD_PAGE_SIZE - PAGE_HEADER_SIZE) / 2]; /* of each key and its value */
    };
};

/* The data of an inline item follows its type. */
struct item {
    uint16_t size;
    uint8_t type, unused;
    uint32_t first_page, overflow_size;
};

struct leaf {
    uint32_t number; /* NO_PAGE: this page is damaged, or is no leaf */
    uint32_t previous, next;
    struct buffer first_key;
};

/* Reads a page, and returns false if it is damaged or not of this type. The read goes through
 * Berkeley DB's cache, which has the pages as recovery left them and verifies their checksums. */
static bool read_page(DB *tree, uint32_t number, uint8_t type, union page *ret) {
    DB_MPOOLFILE *file = tree->get_mpf(tree);
    void *cached;

    if (file->get(file, &number, NULL, 0, &cached) != 0)
        return false;
    memcpy(ret, cached, sizeof *ret);
    file->put(file, cached, DB_PRIORITY_UNCHANGED, 0);
    return ret->number == number && ret->type == type && ret->items <= countof(ret->offsets);
}

static bool read_overflow(DB *tree, struct item item, struct buffer *ret) {
    union page page = {.next = item.first_page};

    while (ret->size < item.overflow_size && ret->size < ITEM_SIZE_MAX) {
        if (!read_page(tree, page.next, PAGE_OVERFLOW, &page) || page.size == 0 ||
            page.size > OLD_PAGE_SIZE - PAGE_HEADER_SIZE)
            return false;
        buffer_append(ret, page.bytes + PAGE_HEADER_SIZE, page.size);
    }
    return ret->size == item.overflow_size && page.next == NO_PAGE;
}

/* Replaces the content of *ret. Returns -ENOENT if the item is marked as deleted. */
static int read_item(DB *tree, const union page *page, size_t index, struct buffer *ret) {
    size_t at = page->offsets[index];
    struct item item = {0};

    ret->size = 0;
    if (at + ITEM_HEADER_SIZE > OLD_PAGE_SIZE)
        return -EIO;
    memcpy(&item, page->bytes + at, MIN(sizeof item, OLD_PAGE_SIZE - at));
    if (item.type & ITEM_DELETED)
        return -ENOENT;
    if (item.type == ITEM_OVERFLOW)
        return read_overflow(tree, item, ret) ? 0 : -EIO;
    if (item.type != ITEM_INLINE || at + ITEM_HEADER_SIZE + item.size > OLD_PAGE_SIZE)
        return -EIO;
    buffer_append(ret, page->bytes + at + ITEM_HEADER_SIZE, item.size);
    return 0;
}

static struct leaf read_leaf(DB *tree, uint32_t number) {
    struct leaf leaf = {0};
    union page page;

    if (!read_page(tree, number, PAGE_LEAF, &page))
        return leaf;
    leaf = (struct leaf){.number = number, .previous = page.previous, .next = page.next};
    for (size_t i = 0; i < page.items; i += 2)
        if (read_item(tree, &page, i, &leaf.first_key) == 0)
            break;
    return leaf;
}

/* Whether the leaf was freed, but still has its old records because a write was lost. The
 * neighbours of such a leaf do not link back to it. `leaves` is indexed by page number. */
static bool is_outdated(const struct leaf *leaves, size_t count, const struct leaf *leaf) {
    const struct leaf *previous = &leaves[leaf->previous < count ? leaf->previous : NO_PAGE];
    const struct leaf *next = &leaves[leaf->next < count ? leaf->next : NO_PAGE];

    return previous->next != leaf->number && next->previous != leaf->number &&
           (previous->number != NO_PAGE || next->number != NO_PAGE);
}

static int compare_leaves(const void *a, const void *b) {
    return bytes_compare(buffer_bytes(&((const struct leaf *)a)->first_key),
                         buffer_bytes(&((const struct leaf *)b)->first_key));
}

static int visit_leaf(DB *tree, uint32_t number, const struct leaf_visitor *visitor) {
    _cleanup_(buffer_deinit) struct buffer key = BUFFER_NULL, value = BUFFER_NULL;
    union page page;
    int r = 0;

    if (!read_page(tree, number, PAGE_LEAF, &page)) {
        visitor->damage(visitor->data);
        return 0;
    }
    for (size_t i = 0; r == 0 && i + 1 < page.items; i += 2) {
        int result = read_item(tree, &page, i + 1, &value) ?: read_item(tree, &page, i, &key);

        if (result == 0)
            r = visitor->record(visitor->data, buffer_bytes(&key), buffer_bytes(&value));
        else if (result != -ENOENT)
            visitor->damage(visitor->data);
    }
    return r;
}

/* Visits the records of each leaf. Reports damage wherever consecutive leaves do not link to each
 * other, because leaves are missing there. */
static int visit_leaves(DB *tree, const struct leaf *leaves, size_t count,
                        const struct leaf_visitor *visitor) {
    int r = 0;

    for (size_t i = 0; r == 0 && i < count; i++) {
        if (i == 0 ? leaves[i].previous != NO_PAGE
                   : leaves[i].previous != leaves[i - 1].number ||
                         leaves[i - 1].next != leaves[i].number)
            visitor->damage(visitor->data);
        r = visit_leaf(tree, leaves[i].number, visitor);
    }
    if (r == 0 && (count == 0 || leaves[count - 1].next != NO_PAGE))
        visitor->damage(visitor->data);
    return r;
}

int old_leaves_walk(DB *tree, const struct leaf_visitor *visitor) {
    DB_MPOOLFILE *file = tree->get_mpf(tree);
    _cleanup_free_ struct leaf *pages = NULL, *leaves = NULL;
    size_t page_count, count = 0;
    db_pgno_t last = 0;
    int r;

    if (file->get_last_pgno(file, &last) != 0)
        return -EIO;
    page_count = (size_t)MAX(last, ROOT_PAGE) + 1;
    pages = xcalloc(page_count, sizeof *pages);
    leaves = xcalloc(page_count, sizeof *leaves);
    for (size_t i = ROOT_PAGE; i < page_count; i++)
        pages[i] = read_leaf(tree, (uint32_t)i);
    for (size_t i = ROOT_PAGE; i < page_count; i++)
        if (pages[i].number != NO_PAGE && !is_outdated(pages, page_count, &pages[i]))
            leaves[count++] = pages[i];
    qsort(leaves, count, sizeof *leaves, compare_leaves);
    r = visit_leaves(tree, leaves, count, visitor);
    for (size_t i = 0; i < page_count; i++)
        buffer_deinit(&pages[i].first_key);
    return r;
}
