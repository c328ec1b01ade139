#include "store/lsm/cursor.h"

enum { SOURCES_AT_ONCE = 8 };

struct lsm_source {
    struct row row;
    struct table_cursor in_table; /* used if in_table.table is set; otherwise `files` is used */
    struct file_list files;       /* borrowed */
    const struct row_key *start;  /* see struct sorted_run; NULL: a history file */
    size_t file_index;
    struct file_cursor in_file;
    bool block_is_in_range; /* the rest of the block's rows need no range check */
};

static struct lsm_source *add_source(struct lsm_cursor *cursor) {
    struct lsm_source *source;

    if (cursor->source_count % SOURCES_AT_ONCE == 0) {
        size_t capacity = cursor->source_count + SOURCES_AT_ONCE;

        cursor->sources = xrealloc(cursor->sources, capacity * sizeof *source);
        cursor->heap = xrealloc(cursor->heap, capacity * sizeof(struct lsm_source *));
    }
    source = &cursor->sources[cursor->source_count++];
    *source = (struct lsm_source){
        .in_file = {.reader = cursor->reader, .reads_once = cursor->reads_once}};
    return source;
}

void lsm_cursor_add_table(struct lsm_cursor *cursor, struct table *table, uint32_t savepoint,
                          bool with_old) {
    if (savepoint == TABLE_LATEST)
        table_sort(table);
    add_source(cursor)->in_table = (struct table_cursor){table, savepoint, .with_old = with_old};
}

void lsm_cursor_add_run(struct lsm_cursor *cursor, const struct sorted_run *run) {
    struct lsm_source *source = add_source(cursor);

    source->files = run->files;
    source->start = &run->start.key;
}

void lsm_cursor_add_file(struct lsm_cursor *cursor, struct file_entry *entry) {
    add_source(cursor)->files = (struct file_list){.items = entry, .count = 1};
}

void lsm_cursor_deinit(struct lsm_cursor *cursor) {
    for (size_t i = 0; i < cursor->source_count; i++)
        file_cursor_deinit(&cursor->sources[i].in_file);
    free(TAKE(cursor->sources));
    free(TAKE(cursor->heap));
    cursor->source_count = cursor->heap_count = 0;
}

/* ---- one source ---- */

static bool is_past_end(const struct lsm_cursor *cursor, const struct lsm_source *source,
                        const struct row_key *key) {
    if (!cursor->backwards)
        return row_key_compare(key, &cursor->high) >= 0;
    return row_key_compare(key, &cursor->low) < 0 ||
           (source->start && row_key_compare(key, source->start) < 0);
}

static int take_table_row(const struct lsm_cursor *cursor, struct lsm_source *source, bool found) {
    if (!found)
        return ERROR_NOT_FOUND;
    table_cursor_row(&source->in_table, &source->row);
    return is_past_end(cursor, source, &source->row.key) ? ERROR_NOT_FOUND : 0;
}

static int take_file_row(const struct lsm_cursor *cursor, struct lsm_source *source) {
    struct row_key key = file_cursor_key(&source->in_file);

    if (!source->block_is_in_range && is_past_end(cursor, source, &key))
        return ERROR_NOT_FOUND;
    return file_cursor_row(&source->in_file, &source->row);
}

/* Notes whether the whole block is within the cursor's range. This is done only when stepping
 * forwards, and not after a seek, which may be for a single row. */
static void note_next_block(const struct lsm_cursor *cursor, struct lsm_source *source) {
    const struct block *block = source->in_file.blocks[LEVEL_DATA];
    const struct row_key last = block_key(block, block->address.count - 1);

    source->block_is_in_range = !cursor->backwards && !is_past_end(cursor, source, &last);
}

/* Seeks in the files from file_index on. Going backwards, the loop ends when the index wraps
 * around. */
static int seek_files(const struct lsm_cursor *cursor, struct lsm_source *source,
                      const struct row_key *key) {
    source->block_is_in_range = false;
    for (; source->file_index < source->files.count;
         source->file_index += cursor->backwards ? -1 : 1) {
        const struct file *file = source->files.items[source->file_index].file;
        int r;

        if (is_past_end(cursor, source, cursor->backwards ? &file->last.key : &file->first.key))
            break;
        if (source->in_file.file != file)
            file_cursor_deinit(&source->in_file);
        source->in_file.file = file;
        r = file_cursor_seek(&source->in_file, key, cursor->backwards);
        if (r != ERROR_NOT_FOUND)
            return r != 0 ? r : take_file_row(cursor, source);
    }
    return ERROR_NOT_FOUND;
}

static int seek_source(const struct lsm_cursor *cursor, struct lsm_source *source,
                       const struct row_key *key) {
    if (source->in_table.table)
        return take_table_row(cursor, source,
                              table_cursor_seek(&source->in_table, key, cursor->backwards));
    if (source->start && row_key_compare(key, source->start) < 0)
        key = source->start;
    source->file_index = file_list_search(&source->files, key);
    if (cursor->backwards && source->file_index == source->files.count)
        source->file_index--;
    return seek_files(cursor, source, key);
}

static int step_source(const struct lsm_cursor *cursor, struct lsm_source *source) {
    int r;

    if (source->in_table.table)
        return take_table_row(cursor, source,
                              table_cursor_step(&source->in_table, cursor->backwards));
    r = file_cursor_step(&source->in_file, cursor->backwards);
    if (r == 0 && source->in_file.positions[LEVEL_DATA] == 0)
        note_next_block(cursor, source);
    if (r != ERROR_NOT_FOUND)
        return r != 0 ? r : take_file_row(cursor, source);
    source->file_index += cursor->backwards ? -1 : 1;
    return seek_files(cursor, source, cursor->backwards ? &cursor->high : &cursor->low);
}

/* ---- all of them ---- */

static bool precedes(const struct lsm_cursor *cursor, size_t a, size_t b) {
    int order = row_key_compare(&cursor->heap[a]->row.key, &cursor->heap[b]->row.key);

    return order != 0 ? (order < 0) != cursor->backwards : cursor->heap[a] < cursor->heap[b];
}

/* Returns the index of the heap child that sorts first, or 0 if there is no child. */
static size_t first_child(const struct lsm_cursor *cursor, size_t index) {
    size_t left = 2 * index + 1;

    if (left >= cursor->heap_count)
        return 0;
    return left + (left + 1 < cursor->heap_count && precedes(cursor, left + 1, left));
}

static void sift_down(struct lsm_cursor *cursor, size_t index) {
    size_t child;

    while ((child = first_child(cursor, index)) != 0 && precedes(cursor, child, index)) {
        struct lsm_source *source = cursor->heap[index];

        cursor->heap[index] = cursor->heap[child];
        cursor->heap[child] = source;
        index = child;
    }
}

/* Steps the source at the root of the heap, or at one of its children, and restores the heap. */
static int advance(struct lsm_cursor *cursor, size_t index) {
    int r = step_source(cursor, cursor->heap[index]);

    if (r < 0)
        return r;
    cursor->examined++;
    if (r == ERROR_NOT_FOUND)
        cursor->heap[index] = cursor->heap[--cursor->heap_count];
    if (2 * index + 1 < cursor->heap_count)
        sift_down(cursor, index);
    return 0;
}

/* Makes the row of the heap's root the cursor's row, and moves the other sources past their older
 * rows with the same key. */
static int settle(struct lsm_cursor *cursor) {
    size_t next;
    int r = 0;

    if (cursor->heap_count == 0)
        return ERROR_NOT_FOUND;
    cursor->row = cursor->heap[0]->row;
    cursor->from_table = cursor->heap[0]->in_table.table;
    while (r == 0 && cursor->heap_count > 1 && (next = first_child(cursor, 0)) != 0 &&
           row_key_compare(&cursor->heap[next]->row.key, &cursor->row.key) == 0) {
        cursor->row.fresh = cursor->heap[next]->row.fresh;
        r = advance(cursor, next);
    }
    return r;
}

static int build_heap(struct lsm_cursor *cursor) {
    for (size_t i = cursor->heap_count / 2; i-- > 0;)
        sift_down(cursor, i);
    return settle(cursor);
}

int lsm_cursor_seek(struct lsm_cursor *cursor, const struct row_key *key) {
    cursor->heap_count = 0;
    cursor->examined += cursor->source_count;
    for (size_t i = 0; i < cursor->source_count; i++) {
        int r =
            file_reader_spend(cursor->reader, 1) ?: seek_source(cursor, &cursor->sources[i], key);

        if (r < 0)
            return r;
        if (r == 0)
            cursor->heap[cursor->heap_count++] = &cursor->sources[i];
    }
    return build_heap(cursor);
}

static bool has_old_versions(const struct lsm_source *source) {
    return source->in_table.table ? source->in_table.with_old : !source->start;
}

int lsm_cursor_skip_current(struct lsm_cursor *cursor, const struct row_key *key) {
    for (size_t i = cursor->heap_count; i-- > 0;) {
        struct lsm_source *source = cursor->heap[i];
        int r;

        if (has_old_versions(source) ||
            (row_key_compare(&source->row.key, key) < 0) == cursor->backwards)
            continue;
        r = seek_source(cursor, source, key);
        if (r < 0)
            return r;
        cursor->examined++;
        if (r == ERROR_NOT_FOUND)
            cursor->heap[i] = cursor->heap[--cursor->heap_count];
    }
    return build_heap(cursor);
}

int lsm_cursor_next(struct lsm_cursor *cursor) {
    int r = file_reader_spend(cursor->reader, 1) ?: advance(cursor, 0);

    return r != 0 ? r : settle(cursor);
}

struct file *lsm_cursor_whole_file(const struct lsm_cursor *cursor) {
    const struct lsm_source *source = cursor->heap[0];
    struct file *file = source->files.items[source->file_index].file;
    size_t next;

    for (size_t level = 0; level < FILE_LEVELS; level++)
        if (source->in_file.positions[level] != 0)
            return NULL;
    if (cursor->row.fresh != source->row.fresh)
        return NULL;
    next = first_child(cursor, 0);
    if (next != 0 && row_key_compare(&cursor->heap[next]->row.key, &file->last.key) <= 0)
        return NULL;
    return file;
}
