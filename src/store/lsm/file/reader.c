#include "store/lsm/file/reader.h"

#include <sys/param.h>

#include "store/lsm/file/filter.h"

enum { FILTER_BLOCK_LINES = 64, NEARBY_BLOCKS = 8 };

int file_read_content(struct file_reader *reader, const struct file *file, uint64_t offset,
                      uint8_t *data, size_t size) {
    bool may_wait = reader->refuses_from == 0 || size < reader->refuses_from;

    if (file_reader_spend(reader, WORK_UNBOUNDED) != 0)
        return -EAGAIN;
    reader->bytes_read += size;
    return pages_read(reader->pages, file, offset, data, size, may_wait);
}

/* Returns a new reference to the block. After a failure, returns NULL and sets *ret_error. */
static struct block *get_block(struct file_reader *reader, const struct file *file,
                               const struct block_address *address, enum caching caching,
                               int *ret_error) {
    struct block *block = block_cache_find(reader->cache, file->number, address->offset);
    int r = 0;

    if (block)
        return block;
    block = block_new(file->number, address);
    if (!reader->ahead || caching != CACHE_NEVER ||
        !read_ahead_copy(reader->ahead, file, address->offset, block->data, address->size))
        r = file_read_content(reader, file, address->offset, block->data, address->size);
    if (r == 0 && !block_decode(block))
        r = pages_damaged(reader->pages, file, "a block is invalid");
    if (r != 0) {
        *ret_error = r;
        return block_unref(block);
    }
    block_cache_offer(reader->cache, block, caching);
    return block;
}

int file_may_have(struct file_reader *reader, const struct file *file, uint32_t hash) {
    uint64_t line = filter_line(hash, file->filter_lines), first = line - line % FILTER_BLOCK_LINES;
    struct block_address address = {
        .offset = file->filter_offset + first * FILTER_LINE_SIZE,
        .size = MIN(file->filter_lines - first, FILTER_BLOCK_LINES) * FILTER_LINE_SIZE,
    };
    int r = 0;
    struct block *block = get_block(reader, file, &address, CACHE_ALWAYS, &r);
    bool found;

    if (!block)
        return r;
    found = filter_may_have(block->data + (line - first) * FILTER_LINE_SIZE, hash);
    block_unref(block);
    return found ? 0 : ERROR_NOT_FOUND;
}

void file_cursor_deinit(struct file_cursor *cursor) {
    for (size_t level = 0; level < FILE_LEVELS; level++)
        cursor->blocks[level] = block_unref(cursor->blocks[level]);
}

static int child_address(const struct file_cursor *cursor, size_t level,
                         struct block_address *ret) {
    struct bytes entry = block_payload(cursor->blocks[level], cursor->positions[level]);

    if (block_address_decode(&entry, ret))
        return 0;
    return pages_damaged(cursor->reader->pages, cursor->file, "its index is invalid");
}

/* Loads the block that the level above points to. */
static int load_level(struct file_cursor *cursor, size_t level) {
    struct block_address address = cursor->file->root;
    enum caching of_data = cursor->reads_once ? CACHE_NEVER : CACHE_IF_ADMITTED;
    struct block **block = &cursor->blocks[level];
    int r = level == LEVEL_ROOT ? 0 : child_address(cursor, level - 1, &address);

    if (r != 0 || (*block && (*block)->address.offset == address.offset))
        return r;
    block_unref(*block);
    *block = get_block(cursor->reader, cursor->file, &address,
                       level == LEVEL_DATA ? of_data : CACHE_ALWAYS, &r);
    return r;
}

static size_t last_position(const struct file_cursor *cursor, size_t level) {
    return cursor->blocks[level]->address.count - 1;
}

int file_cursor_step(struct file_cursor *cursor, bool backwards) {
    size_t level = LEVEL_DATA;

    while (cursor->positions[level] == (backwards ? 0 : last_position(cursor, level)))
        if (level-- == LEVEL_ROOT)
            return ERROR_NOT_FOUND;
    cursor->positions[level] += backwards ? -1 : 1;
    while (++level < FILE_LEVELS) {
        int r = load_level(cursor, level);

        if (r != 0)
            return r;
        cursor->positions[level] = backwards ? last_position(cursor, level) : 0;
    }
    return 0;
}

int file_cursor_seek(struct file_cursor *cursor, const struct row_key *key, bool backwards) {
    bool past_end = false;

    for (size_t level = 0; level < FILE_LEVELS; level++) {
        int r = load_level(cursor, level);
        size_t position;

        if (r != 0)
            return r;
        position = block_search(cursor->blocks[level], key);
        past_end = position > last_position(cursor, level);
        if (past_end && !backwards)
            return ERROR_NOT_FOUND;
        cursor->positions[level] = position - past_end;
    }
    return backwards && !past_end ? file_cursor_step(cursor, true) : 0;
}

static bool step_to_nearby_block(struct file_cursor *cursor, const struct row_key *key) {
    const struct block *index = cursor->blocks[LEVEL_INDEX];
    size_t *position = &cursor->positions[LEVEL_INDEX];
    size_t end = index ? MIN(*position + 1 + NEARBY_BLOCKS, index->address.count) : 0;

    for (size_t i = *position + 1; i < end; i++) {
        const struct row_key last = block_key(index, i);

        if (last.number == key->number && row_key_compare(&last, key) == 0) {
            *position = i;
            return true;
        }
    }
    return false;
}

int file_cursor_find_block(struct file_cursor *cursor, const struct row_key *key,
                           struct block_address *ret) {
    if (step_to_nearby_block(cursor, key))
        return child_address(cursor, LEVEL_INDEX, ret);
    for (size_t level = 0; level < LEVEL_DATA; level++) {
        int r = load_level(cursor, level);

        if (r != 0)
            return r;
        cursor->positions[level] = block_search(cursor->blocks[level], key);
        if (cursor->positions[level] > last_position(cursor, level))
            return ERROR_NOT_FOUND;
    }
    return child_address(cursor, LEVEL_INDEX, ret);
}

/* Exchanges the cursor's position with the one that was saved for this file. */
static void swap_position(struct file_cursor *cursor, uint64_t file_number) {
    struct read_ahead *ahead = cursor->reader->ahead;
    struct index_position *saved = ahead ? read_ahead_position(ahead, file_number) : NULL;
    const struct index_position own = {cursor->blocks[LEVEL_ROOT], cursor->blocks[LEVEL_INDEX],
                                       cursor->positions[LEVEL_ROOT],
                                       cursor->positions[LEVEL_INDEX]};

    if (!saved)
        return;
    cursor->blocks[LEVEL_ROOT] = saved->root;
    cursor->blocks[LEVEL_INDEX] = saved->index;
    cursor->positions[LEVEL_ROOT] = saved->in_root;
    cursor->positions[LEVEL_INDEX] = saved->in_index;
    *saved = own;
}

int file_cursor_seek_value(struct file_cursor *cursor, const struct file *file,
                           const struct row_key *key) {
    const struct block *root = cursor->blocks[LEVEL_ROOT];
    int r;

    if (root && root->file_number != file->number) {
        swap_position(cursor, root->file_number);
        file_cursor_deinit(cursor);
        swap_position(cursor, file->number);
    }
    cursor->file = file;
    if (!step_to_nearby_block(cursor, key))
        return file_cursor_seek(cursor, key, false);
    r = load_level(cursor, LEVEL_DATA);
    if (r == 0)
        cursor->positions[LEVEL_DATA] = last_position(cursor, LEVEL_DATA);
    return r;
}

int file_cursor_row(const struct file_cursor *cursor, struct row *ret) {
    struct row_key key = file_cursor_key(cursor);

    if (row_decode(&key, file_cursor_payload(cursor), ret))
        return 0;
    return pages_damaged(cursor->reader->pages, cursor->file, "a row is invalid");
}
