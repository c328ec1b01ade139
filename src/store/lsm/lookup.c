#include "store/lsm/lookup.h"

void found_row_deinit(struct found_row *found) {
    found->block = block_unref(found->block);
    found->earlier = block_unref(found->earlier);
}

/* Takes over the reference to `block`. The previous block is kept too if it is from another file,
 * because lookups of old versions alternate between a key file and a history file. */
static void replace_block(struct found_row *found, struct block *block) {
    if (found->block && found->block->file_number != block->file_number) {
        block_unref(found->earlier);
        found->earlier = TAKE(found->block);
    }
    block_unref(found->block);
    found->block = block;
}

/* Seeks without the index if the key lies within `block`, which may be NULL or belong to another
 * file. The cursor can then return its row, but cannot step. */
static bool seek_within(struct file_cursor *cursor, struct block *block,
                        const struct row_key *key) {
    struct row_key first, last;

    if (!block || block->file_number != cursor->file->number)
        return false;
    first = block_key(block, 0);
    last = block_key(block, block->address.count - 1);
    if (row_key_compare(key, &last) > 0 || row_key_compare(key, &first) < 0)
        return false;
    cursor->blocks[LEVEL_DATA] = block_ref(block);
    cursor->positions[LEVEL_DATA] = block_search(block, key);
    return true;
}

/* Finds the first row that has the key's space and bytes, and at least the key's number. */
static int find_in_file(struct file_reader *reader, const struct file *file,
                        const struct row_key *key, uint32_t hash, struct found_row *found) {
    struct file_cursor cursor = {.reader = reader, .file = file};
    struct row row;
    int r = 0;

    if (!seek_within(&cursor, found->block, key) && !seek_within(&cursor, found->earlier, key)) {
        r = file_may_have(reader, file, hash);
        if (r != 0)
            return r;
        r = file_cursor_seek(&cursor, key, false);
    }
    if (r == 0)
        row.key = file_cursor_key(&cursor);
    if (r == 0 && (row.key.space != key->space || bytes_compare(row.key.bytes, key->bytes) != 0))
        r = ERROR_NOT_FOUND;
    if (r == 0)
        r = file_cursor_row(&cursor, &row);
    if (r == 0) {
        found->row = row;
        replace_block(found, TAKE(cursor.blocks[LEVEL_DATA]));
    }
    file_cursor_deinit(&cursor);
    return r;
}

static struct file_entry *covering(const struct file_list *files, const struct row_key *key) {
    size_t index = file_list_search(files, key);

    if (index == files->count || row_key_compare(key, &files->items[index].file->first.key) < 0)
        return NULL;
    return &files->items[index];
}

int lookup_current(struct file_reader *reader, const struct layout *layout,
                   const struct row_key *key, uint32_t hash, struct found_row *found) {
    int r = ERROR_NOT_FOUND;

    for (size_t i = layout->run_count; r == ERROR_NOT_FOUND && i-- > 0;) {
        const struct sorted_run *run = &layout->runs[i];
        const struct file_entry *entry = covering(&run->files, key);

        if (entry && row_key_compare(key, &run->start.key) >= 0)
            r = find_in_file(reader, entry->file, key, hash, found);
    }
    return r;
}

/* A key's versions are in order across the history files, so the first version that ends after
 * `revision` decides the result. */
int lookup_old(struct file_reader *reader, const struct layout *layout, struct bytes key,
               uint64_t revision, struct found_row *found) {
    const struct row_key wanted = {SPACE_KEYS, key, revision + 1};
    uint32_t hash = row_key_hash(&wanted);
    int r = ERROR_NOT_FOUND;

    for (size_t i = 0; r == ERROR_NOT_FOUND && i < layout->history.count; i++) {
        const struct file *file = layout->history.items[i].file;

        if (file->first_modify <= revision && revision < file->last_end)
            r = find_in_file(reader, file, &wanted, hash, found);
    }
    return r == 0 && found->row.record.modify_revision > revision ? ERROR_NOT_FOUND : r;
}

int history_bytes_after(struct file_reader *reader, const struct file *file, uint64_t revision,
                        uint64_t *ret) {
    _cleanup_(file_cursor_deinit) struct file_cursor cursor = {.reader = reader, .file = file};
    int r;

    *ret = revision < file->first_end ? file->version_bytes : 0;
    if (revision < file->first_end || revision >= file->last_end)
        return 0;
    r = file_cursor_seek(&cursor, &(struct row_key){SPACE_SIZES, .number = revision + 1}, false);
    if (r == 0) {
        struct bytes payload = file_cursor_payload(&cursor);

        if (!varint_take(&payload, ret))
            r = pages_damaged(reader->pages, file, "a size is invalid");
    }
    if (r < 0 && !file->damaged)
        return r;
    if (r < 0)
        *ret = file->version_bytes;
    return 0;
}

int lookup_history_bytes(struct file_reader *reader, const struct layout *layout, uint64_t revision,
                         uint64_t *ret) {
    uint64_t sum = 0;

    for (size_t i = 0; i < layout->history.count; i++) {
        uint64_t bytes;
        int r = history_bytes_after(reader, layout->history.items[i].file, revision, &bytes);

        if (r != 0)
            return r;
        sum += bytes;
    }
    *ret = sum;
    return 0;
}
