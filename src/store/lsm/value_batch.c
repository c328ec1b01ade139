#include "store/lsm/value_batch.h"

#include <errno.h>

#include "store/lsm/value_file.h"

enum {
    READ_SIZE_MAX = 64 * 1024, /* one read of adjacent blocks; it fits in the CPU's cache */
    SMALL_BATCH_SHARE = 256,   /* a batch is small below 1/256 of the block cache */
};

struct request {
    struct row_key key; /* the user's key, and the value's id */
    uint8_t *to;
    size_t size;
    const struct file *file;
    uint64_t place; /* ascends within the file */
    struct block_address block;
};

void value_batch_add(struct value_batch *batch, const struct row *row, uint8_t *to) {
    struct request request = {.key = {SPACE_VALUES, row->key.bytes, row->value_id},
                              .size = row->record.value_size};

    request.to = to;
    request.key.bytes.data = memcpy(arena_take(&batch->keys, row->key.bytes.size),
                                    row->key.bytes.data, row->key.bytes.size);
    buffer_append(&batch->requests, &request, sizeof request);
    batch->bytes += request.size;
}

void value_batch_deinit(struct value_batch *batch) {
    buffer_deinit(&batch->requests);
    arena_deinit(&batch->keys);
}

/* ---- through the cache ---- */

static int read_cached(struct file_reader *reader, const struct layout *layout,
                       const struct request *requests, size_t count) {
    _cleanup_(file_cursor_deinit) struct file_cursor cursor = {.reader = reader};

    for (const struct request *request = requests; request < requests + count; request++) {
        struct row row = {.key = request->key,
                          .record.value_size = request->size,
                          .value_id = request->key.number};
        int r = lookup_value(&cursor, layout, &row);

        if (r != 0)
            return r;
        memcpy(request->to, row.record.value, request->size);
    }
    return 0;
}

/* ---- past the cache ---- */

static int compare_places(const void *left, const void *right) {
    const struct request *a = left, *b = right;

    if (a->file != b->file)
        return a->file->number < b->file->number ? -1 : 1;
    return (a->place > b->place) - (a->place < b->place);
}

static int sort_by_place(const struct layout *layout, struct request *requests, size_t count,
                         bool descending) {
    for (size_t i = 0; i < count; i++) {
        const struct file_entry *entry = lookup_value_file(layout, requests[i].key.number);

        if (!entry)
            return -EIO;
        requests[i].file = entry->file;
        requests[i].place = descending ? count - i : i;
        if (entry->file->by_key)
            continue;
        requests[i].place = requests[i].key.number;
        requests[i].key.bytes = (struct bytes){0};
    }
    qsort(requests, count, sizeof *requests, compare_places);
    return 0;
}

static int find_blocks(struct file_reader *reader, struct request *requests, size_t count) {
    _cleanup_(file_cursor_deinit) struct file_cursor cursor = {.reader = reader};
    int r = 0;

    for (size_t i = 0; r == 0 && i < count; i++) {
        if (cursor.file != requests[i].file)
            file_cursor_deinit(&cursor);
        cursor.file = requests[i].file;
        r = file_cursor_find_block(&cursor, &requests[i].key, &requests[i].block);
    }
    return r == ERROR_NOT_FOUND ? value_file_lacks_value(reader, cursor.file) : r;
}

/* Counts the requests, from `first` on, whose blocks follow each other without a gap. Sets
 * *ret_size to the total size of those blocks. */
static size_t count_neighbours(const struct request *first, size_t count, size_t *ret_size) {
    size_t size = first->block.size, n;

    for (n = 1; n < count && first[n].file == first->file; n++) {
        const struct block_address *block = &first[n].block, *previous = &first[n - 1].block;

        if (block->offset == previous->offset && block->size == previous->size)
            continue;
        if (block->offset != first->block.offset + size || size + block->size > READ_SIZE_MAX)
            break;
        size += block->size;
    }
    *ret_size = size;
    return n;
}

static bool copy_value(const struct request *request, struct bytes block) {
    struct stored_entry entry;

    do {
        if (!stored_entry_take(&block, &entry))
            return false;
    } while (entry.space != SPACE_VALUES || entry.number != request->key.number);
    if (entry.payload.size != request->size)
        return false;
    memcpy(request->to, entry.payload.data, request->size);
    return true;
}

static int read_blocks(struct file_reader *reader, const struct request *requests, size_t count) {
    _cleanup_(buffer_deinit) struct buffer memory = BUFFER_NULL;

    while (count > 0) {
        size_t size, n = count_neighbours(requests, count, &size);
        uint64_t start = requests->block.offset;
        uint8_t *data = buffer_reserve(&memory, size);
        int r = file_read_content(reader, requests->file, start, data, size);

        if (r != 0)
            return r;
        for (; n > 0; n--, count--, requests++)
            if (!copy_value(requests, (struct bytes){data + (requests->block.offset - start),
                                                     requests->block.size}))
                return value_file_lacks_value(reader, requests->file);
    }
    return 0;
}

/* If the state does not fit into the cache, a large batch bypasses the cache: it would get few hits
 * and evict many blocks. */
int value_batch_read(struct value_batch *batch, struct file_reader *reader,
                     const struct layout *layout, bool descending) {
    struct request *requests = (struct request *)batch->requests.data;
    size_t count = batch->requests.size / sizeof *requests, cache_size = reader->cache->memory_max;

    if (count == 0)
        return 0;
    if (layout->header.live_bytes <= cache_size || batch->bytes < cache_size / SMALL_BATCH_SHARE)
        return read_cached(reader, layout, requests, count);
    return sort_by_place(layout, requests, count, descending)
               ?: find_blocks(reader, requests, count) ?: read_blocks(reader, requests, count);
}
