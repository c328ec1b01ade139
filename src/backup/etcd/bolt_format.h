/*
 * The layout of a bbolt file, for its reader and its writer.
 *
 * A page starts with its number (8 bytes), its type (2), its number of elements (2), and the number
 * of further pages that it extends over (4). What follows depends on the type:
 *
 *   meta     magic (4), version (4), page size (4), flags (4), root page (8), sequence (8), page of
 *            the free list (8), number of pages (8), transaction (8), FNV-1a of all these (8)
 *   branch   elements: position of the key (4), its size (4), child page (8)
 *   leaf     elements: flags (4), position of the key (4), its size (4), size of the value (4)
 *
 * A position is relative to its element, and a value follows its key. Pages 0 and 1 are meta pages,
 * which transactions write in turn. The value of a bucket is its root page (8) and a sequence (8).
 * With root page 0, its only leaf follows in the value.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

enum {
    HEADER_SIZE = 16,
    ELEMENT_SIZE = 16,
    BUCKET_HEADER_SIZE = 16,
    META_SIZE = 64,
    TYPE_BRANCH = 1,
    TYPE_LEAF = 2,
    TYPE_META = 4,
    FLAG_BUCKET = 1,
    VERSION = 2,
    PAGE_SIZE_MIN = 512,
    PAGE_SIZE_MAX = 64 * 1024,
    FIRST_DATA_PAGE = 2,
};

/* Page 0 is a meta page without elements. */
static const uint8_t file_start[] = {0, 0, 0, 0, 0, 0, 0,    0,    4,    0,
                                     0, 0, 0, 0, 0, 0, 0xed, 0xda, 0x0c, 0xed};

static inline uint64_t fnv1a(const uint8_t *data, size_t size) {
    uint64_t hash = UINT64_C(0xcbf29ce484222325);

    for (size_t i = 0; i < size; i++)
        hash = (hash ^ data[i]) * UINT64_C(0x100000001b3);
    return hash;
}
