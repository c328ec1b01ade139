#include "store/fs/gather.h"

#include <limits.h>

#include "base/without_const.h"
#include "store/fs/sync.h"

static _Thread_local struct gather *current;

static size_t count_pages(const struct gather *gather) {
    return gather->pages.size / sizeof(struct iovec);
}

static void write_gathered(struct gather *gather) {
    if (gather->error == 0 && count_pages(gather) > 0)
        gather->error = store_write_pieces_at(gather->fd, (const struct iovec *)gather->pages.data,
                                              count_pages(gather), gather->start);
    gather->pages.size = 0;
}

void gather_begin(struct gather *gather, bool copies) {
    *gather = (struct gather){.fd = -1, .copies = copies};
    current = gather;
}

int gather_end(struct gather *gather) {
    current = NULL;
    write_gathered(gather);
    buffer_deinit(&gather->pages);
    arena_deinit(&gather->memory);
    return gather->error;
}

bool gather_seek(off_t offset) {
    if (current)
        current->position = offset;
    return current;
}

bool gather_write(int fd, const void *data, size_t size) {
    struct gather *gather = current;
    struct iovec page = {without_const(data), size};

    if (!gather)
        return false;
    if (fd != gather->fd || gather->position != gather->end || count_pages(gather) == IOV_MAX) {
        write_gathered(gather);
        gather->fd = fd;
        gather->start = gather->position;
    }
    if (gather->copies)
        page.iov_base = memcpy(arena_take(&gather->memory, size), data, size);
    buffer_append(&gather->pages, &page, sizeof page);
    gather->end = gather->position += (off_t)size;
    return true;
}
