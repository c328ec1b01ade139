/*
 * Items gather in memory. When that is full, they are sorted and appended to a file as a run. The
 * runs are merged through a heap, in several passes if there are too many. A merge holds only the
 * keys, and reads a value when its item is returned.
 */
#include "base/sorter.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/check.h"
#include "base/crc32c.h"
#include "base/temporary.h"

enum { BLOCK_SIZE = 64 * 1024, BLOCK_SIZE_MIN = 4096 }; /* of reads and writes */
enum { HOLE_SIZE = 256 * 1024 };                        /* what the last reading frees at a time */

/* Precedes the key and the value, in memory and in a run. */
struct item_header {
    uint32_t key_size, value_size;
    uint32_t checksum; /* covers key and value; set only in a run */
};

struct run {
    uint64_t start, end;
};

/* A run that is being merged. */
struct cursor {
    struct run unread;
    uint64_t kept_from; /* the part of the run before this is freed; UINT64_MAX: nothing ever is */
    size_t number;      /* the run's index; among equal keys, the lower index comes first */
    struct item_header header;
    struct buffer key;
    size_t at, size, capacity; /* of the block */
    uint8_t block[];
};

struct run_file {
    int fd;
    uint64_t size; /* including `unwritten` */
    struct buffer unwritten;
    struct buffer runs; /* of struct run */
};

struct sorter {
    const char *directory;
    size_t memory;
    struct buffer items, offsets; /* in memory; an offset is a size_t */
    size_t returned;              /* the items returned so far, if there is no file */
    bool reading, is_rewound, borrows_file;
    struct run_file file;
    struct cursor **heap;
    size_t heap_size;
    struct buffer current; /* the item that the merge has returned last */
};

struct sorter *sorter_new(const char *directory, size_t memory) {
    struct sorter *sorter = xmalloc(sizeof *sorter);

    *sorter = (struct sorter){.directory = directory, .memory = memory, .file.fd = -1};
    return sorter;
}

struct sorter *sorter_new_with_file(int fd, const char *directory, size_t memory) {
    struct sorter *sorter = sorter_new(directory, memory);

    sorter->file.fd = fd;
    sorter->borrows_file = true;
    return sorter;
}

static void cursor_free(struct cursor *cursor) {
    buffer_deinit(&cursor->key);
    free(cursor);
}

static void run_file_deinit(struct run_file *file) {
    if (file->fd >= 0)
        close(file->fd);
    buffer_deinit(&file->unwritten);
    buffer_deinit(&file->runs);
}

struct sorter *sorter_free(struct sorter *sorter) {
    if (!sorter)
        return NULL;
    for (size_t i = 0; i < sorter->heap_size; i++)
        cursor_free(sorter->heap[i]);
    free(sorter->heap);
    if (sorter->borrows_file)
        sorter->file.fd = -1;
    run_file_deinit(&sorter->file);
    buffer_deinit(&sorter->items);
    buffer_deinit(&sorter->offsets);
    buffer_deinit(&sorter->current);
    free(sorter);
    return NULL;
}

/* Returns the size of the whole item. */
static size_t split_item(const uint8_t *item, struct bytes *ret_key, struct bytes *ret_value) {
    struct item_header header;

    memcpy(&header, item, sizeof header);
    *ret_key = (struct bytes){item + sizeof header, header.key_size};
    *ret_value = (struct bytes){ret_key->data + header.key_size, header.value_size};
    return sizeof header + header.key_size + header.value_size;
}

/* ---- writing runs ---- */

static int flush(const struct sorter *sorter, struct run_file *file, struct failure *failure) {
    int r;

    if (file->fd < 0)
        file->fd = temporary_open(sorter->directory, failure);
    if (file->fd < 0)
        return file->fd;
    /* XFS reserves up to the file's size again for a write that passes the end of the file. If
     * that end is inside a block, moving it waits for the disk. */
    (void)!ftruncate(file->fd, (off_t)roundup(file->size, BLOCK_SIZE));
    r = temporary_write(file->fd, sorter->directory, buffer_bytes(&file->unwritten), failure);
    file->unwritten.size = 0;
    return r;
}

static int write_item(const struct sorter *sorter, struct run_file *file, const uint8_t *item,
                      struct failure *failure) {
    struct bytes key, value;
    size_t size = split_item(item, &key, &value);

    buffer_append(&file->unwritten, item, size);
    file->size += size;
    return file->unwritten.size >= BLOCK_SIZE ? flush(sorter, file, failure) : 0;
}

static size_t count_runs(const struct run_file *file) {
    return file->runs.size / sizeof(struct run);
}

static struct run run_at(const struct run_file *file, size_t index) {
    return ((const struct run *)file->runs.data)[index];
}

static int end_run(const struct sorter *sorter, struct run_file *file, struct failure *failure) {
    size_t count = count_runs(file);
    const struct run run = {count > 0 ? run_at(file, count - 1).end : 0, file->size};

    buffer_append(&file->runs, &run, sizeof run);
    return flush(sorter, file, failure);
}

static int compare_offsets(const void *a, const void *b, void *items) {
    size_t left = *(const size_t *)a, right = *(const size_t *)b;
    struct bytes left_key, right_key, value;

    split_item((const uint8_t *)items + left, &left_key, &value);
    split_item((const uint8_t *)items + right, &right_key, &value);
    return bytes_compare(left_key, right_key) ?: (left > right) - (left < right);
}

static size_t count_items(const struct sorter *sorter) {
    return sorter->offsets.size / sizeof(size_t);
}

static uint8_t *item_at(const struct sorter *sorter, size_t index) {
    return sorter->items.data + ((const size_t *)sorter->offsets.data)[index];
}

static void sort_items(struct sorter *sorter) {
    if (count_items(sorter) > 0)
        qsort_r(sorter->offsets.data, count_items(sorter), sizeof(size_t), compare_offsets,
                sorter->items.data);
}

static void set_checksum(uint8_t *item) {
    struct item_header header;

    memcpy(&header, item, sizeof header);
    header.checksum = crc32c(0, item + sizeof header, (size_t)header.key_size + header.value_size);
    memcpy(item, &header, sizeof header);
}

static int spill(struct sorter *sorter, struct failure *failure) {
    int r = 0;

    sort_items(sorter);
    for (size_t i = 0; r == 0 && i < count_items(sorter); i++) {
        set_checksum(item_at(sorter, i));
        r = write_item(sorter, &sorter->file, item_at(sorter, i), failure);
    }
    sorter->items.size = sorter->offsets.size = 0;
    return r != 0 ? r : end_run(sorter, &sorter->file, failure);
}

int sorter_add(struct sorter *sorter, struct bytes key, struct bytes value,
               struct failure *failure) {
    const struct item_header header = {(uint32_t)key.size, (uint32_t)value.size, 0};
    /* qsort_r() needs a second array of offsets. */
    size_t needed =
        sorter->items.size + 2 * sorter->offsets.size + sizeof header + key.size + value.size;
    int r;

    check(!sorter->reading && key.size <= SORTER_KEY_MAX && value.size <= UINT32_MAX);
    r = needed > sorter->memory && count_items(sorter) > 0 ? spill(sorter, failure) : 0;
    if (r != 0)
        return r;
    buffer_append(&sorter->offsets, &sorter->items.size, sizeof(size_t));
    buffer_append(&sorter->items, &header, sizeof header);
    buffer_append(&sorter->items, key.data, key.size);
    buffer_append(&sorter->items, value.data, value.size);
    return 0;
}

/* ---- merging ---- */

static int fail_read(const struct sorter *sorter, int error, struct failure *failure) {
    failure_set(failure, ERROR_INTERNAL, "Cannot read a temporary file in %s: %s.",
                sorter->directory, strerror(-error));
    return error;
}

static int read_block(int fd, struct cursor *cursor) {
    size_t size = MIN(cursor->unread.end - cursor->unread.start, cursor->capacity);
    ssize_t n = TEMP_FAILURE_RETRY(pread(fd, cursor->block, size, (off_t)cursor->unread.start));

    if (n <= 0)
        return n < 0 ? -errno : -EIO;
    cursor->unread.start += (uint64_t)n;
    cursor->at = 0;
    cursor->size = (size_t)n;
    /* On a file system without holes, the space is freed when the file is closed. */
    if (cursor->unread.start >= HOLE_SIZE &&
        cursor->unread.start - HOLE_SIZE >= cursor->kept_from) {
        (void)fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)cursor->kept_from,
                        HOLE_SIZE);
        cursor->kept_from += HOLE_SIZE;
    }
    return 0;
}

static int take_bytes(int fd, struct cursor *cursor, void *to, size_t size) {
    for (size_t done = 0, part; done < size; done += part) {
        int r = cursor->at == cursor->size ? read_block(fd, cursor) : 0;

        if (r < 0)
            return r;
        part = MIN(size - done, cursor->size - cursor->at);
        memcpy((uint8_t *)to + done, cursor->block + cursor->at, part);
        cursor->at += part;
    }
    return 0;
}

static uint64_t bytes_left(const struct cursor *cursor) {
    return cursor->unread.end - cursor->unread.start + (cursor->size - cursor->at);
}

static int take_key(int fd, struct cursor *cursor) {
    int r = take_bytes(fd, cursor, &cursor->header, sizeof cursor->header);

    if (r < 0)
        return r;
    if (cursor->header.key_size > SORTER_KEY_MAX || cursor->header.value_size > bytes_left(cursor))
        return -EIO;
    cursor->key.size = 0;
    buffer_reserve(&cursor->key, cursor->header.key_size);
    cursor->key.size = cursor->header.key_size;
    return take_bytes(fd, cursor, cursor->key.data, cursor->key.size);
}

static bool is_before(const struct cursor *a, const struct cursor *b) {
    int order = bytes_compare(buffer_bytes(&a->key), buffer_bytes(&b->key));

    return order != 0 ? order < 0 : a->number < b->number;
}

static void sift_down(struct sorter *sorter, size_t at) {
    struct cursor **heap = sorter->heap;

    for (size_t child; (child = 2 * at + 1) < sorter->heap_size; at = child) {
        struct cursor *parent = heap[at];

        if (child + 1 < sorter->heap_size && is_before(heap[child + 1], heap[child]))
            child++;
        if (is_before(parent, heap[child]))
            return;
        heap[at] = heap[child];
        heap[child] = parent;
    }
}

static size_t runs_per_merge(const struct sorter *sorter) {
    return sorter->borrows_file ? SIZE_MAX : MAX(sorter->memory / (BLOCK_SIZE + SORTER_KEY_MAX), 2);
}

static int begin_merge(struct sorter *sorter, size_t first, struct failure *failure) {
    size_t count = MIN(count_runs(&sorter->file) - first, runs_per_merge(sorter));
    size_t capacity = MAX(MIN(sorter->memory / count, BLOCK_SIZE), BLOCK_SIZE_MIN);

    sorter->heap = xrealloc(sorter->heap, count * sizeof *sorter->heap);
    for (size_t i = 0; i < count; i++) {
        struct cursor *cursor = xcalloc(1, sizeof *cursor + capacity);
        int r;

        sorter->heap[sorter->heap_size++] = cursor;
        cursor->capacity = capacity;
        cursor->unread = run_at(&sorter->file, first + i);
        cursor->kept_from =
            sorter->is_rewound ? roundup(cursor->unread.start, BLOCK_SIZE) : UINT64_MAX;
        cursor->number = i;
        r = take_key(sorter->file.fd, cursor);
        if (r < 0)
            return fail_read(sorter, r, failure);
    }
    for (size_t i = count / 2; i > 0; i--)
        sift_down(sorter, i - 1);
    return 0;
}

/* Moves the lowest item to sorter->current. */
static int pop(struct sorter *sorter, struct failure *failure) {
    struct cursor *cursor = sorter->heap[0];
    const struct item_header header = cursor->header;
    struct buffer *item = &sorter->current;
    int r;

    item->size = 0;
    buffer_append(item, &header, sizeof header);
    buffer_append(item, cursor->key.data, header.key_size);
    r = take_bytes(sorter->file.fd, cursor, buffer_reserve(item, header.value_size),
                   header.value_size);
    item->size += header.value_size;
    if (r == 0 &&
        crc32c(0, item->data + sizeof header, item->size - sizeof header) != header.checksum)
        r = -EIO;
    if (r == 0 && bytes_left(cursor) > 0) {
        r = take_key(sorter->file.fd, cursor);
    } else if (r == 0) {
        cursor_free(cursor);
        sorter->heap[0] = sorter->heap[--sorter->heap_size];
    }
    if (r < 0)
        return fail_read(sorter, r, failure);
    sift_down(sorter, 0);
    return 0;
}

/* Replaces the file with one that has fewer and longer runs. */
static int merge_pass(struct sorter *sorter, struct failure *failure) {
    struct run_file merged = {.fd = -1};
    int r = 0;

    for (size_t i = 0; r == 0 && i < count_runs(&sorter->file); i += runs_per_merge(sorter)) {
        r = begin_merge(sorter, i, failure);
        while (r == 0 && sorter->heap_size > 0)
            r = pop(sorter, failure) ?: write_item(sorter, &merged, sorter->current.data, failure);
        if (r == 0)
            r = end_run(sorter, &merged, failure);
    }
    run_file_deinit(&sorter->file);
    sorter->file = merged;
    return r;
}

static int begin_reading(struct sorter *sorter, struct failure *failure) {
    int r;

    sorter->reading = true;
    if (count_runs(&sorter->file) == 0) {
        sort_items(sorter);
        return 0;
    }
    r = spill(sorter, failure);
    buffer_deinit(&sorter->items);
    buffer_deinit(&sorter->offsets);
    while (r == 0 && count_runs(&sorter->file) > runs_per_merge(sorter))
        r = merge_pass(sorter, failure);
    return r != 0 ? r : begin_merge(sorter, 0, failure);
}

int sorter_next(struct sorter *sorter, struct bytes *ret_key, struct bytes *ret_value,
                struct failure *failure) {
    int r = sorter->reading ? 0 : begin_reading(sorter, failure);

    if (r != 0)
        return r;
    if (sorter->returned < count_items(sorter)) {
        split_item(item_at(sorter, sorter->returned++), ret_key, ret_value);
        return 0;
    }
    if (sorter->heap_size == 0)
        return ERROR_NOT_FOUND;
    r = pop(sorter, failure);
    if (r == 0)
        split_item(sorter->current.data, ret_key, ret_value);
    return r;
}

int sorter_rewind(struct sorter *sorter, struct failure *failure) {
    check(sorter->reading && !sorter->is_rewound && sorter->heap_size == 0);
    sorter->is_rewound = true;
    sorter->returned = 0;
    return count_runs(&sorter->file) > 0 ? begin_merge(sorter, 0, failure) : 0;
}
