#include "store/lsm/file/read_ahead.h"

#include <sys/param.h>

#include "store/lsm/file/pages_internal.h"

enum { WINDOW_SIZE_MAX = 64 * 1024, MEMORY_MAX = 32 * 1024 * 1024, POSITIONS_MAX = 1024 };
enum { FEW_FILES = 16 };

struct window {
    uint64_t file_number; /* 0: unused */
    uint64_t start, end;
    uint8_t *data; /* NULL if only the position is used */
    struct index_position position;
};

struct read_ahead {
    struct pages *pages;
    size_t window_size, slots;
    struct window windows[]; /* a hash table with linear probing, at most half full */
};

struct read_ahead *read_ahead_new(struct pages *pages, size_t files, bool are_current) {
    struct read_ahead *ahead;

    /* Windows full of old versions pay only if the value files cannot all stay open. An eighth of
     * the limit on open files is left for key files. */
    if (files <= (are_current ? FEW_FILES : pages->open_max - pages->open_max / 8))
        return NULL;
    ahead = xcalloc(1, sizeof *ahead + 2 * files * sizeof *ahead->windows);
    ahead->pages = pages;
    ahead->window_size = MIN(MEMORY_MAX / files, WINDOW_SIZE_MAX);
    ahead->slots = 2 * files;
    return ahead;
}

struct read_ahead *read_ahead_free(struct read_ahead *ahead) {
    for (size_t i = 0; ahead && i < ahead->slots; i++) {
        free(ahead->windows[i].data);
        block_unref(ahead->windows[i].position.root);
        block_unref(ahead->windows[i].position.index);
    }
    free(ahead);
    return NULL;
}

static struct window *window_of(struct read_ahead *ahead, uint64_t file_number) {
    size_t i = file_number % ahead->slots;

    while (ahead->windows[i].file_number != 0 && ahead->windows[i].file_number != file_number)
        i = (i + 1) % ahead->slots;
    ahead->windows[i].file_number = file_number;
    return &ahead->windows[i];
}

bool read_ahead_copy(struct read_ahead *ahead, const struct file *file, uint64_t offset,
                     uint8_t *data, size_t size) {
    struct window *window;

    /* Read ahead only in the data blocks, which precede the root. Do not do it in a damaged file,
     * where the window could include a bad page that this reader does not need. */
    if (file->kind != FILE_VALUES || !file->by_key || file->damaged ||
        size > ahead->window_size / 2 || offset > file->root.offset ||
        size > file->root.offset - offset)
        return false;
    window = window_of(ahead, file->number);
    if (!window->data)
        window->data = xmalloc(ahead->window_size);
    if (offset < window->start || offset + size > window->end) {
        size_t length = MIN(ahead->window_size, file->root.offset - offset);

        window->start = window->end = offset;
        if (pages_read(ahead->pages, file, offset, window->data, length, true) != 0)
            return false;
        window->end += length;
    }
    memcpy(data, window->data + (offset - window->start), size);
    return true;
}

struct index_position *read_ahead_position(struct read_ahead *ahead, uint64_t file_number) {
    return ahead->slots / 2 <= POSITIONS_MAX ? &window_of(ahead, file_number)->position : NULL;
}
