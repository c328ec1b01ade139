#include "store/fs/gather.h"

#include "store/fs/sync.h"

static _Thread_local struct gather *current;

static void write_gathered(struct gather *gather) {
    if (gather->error == 0)
        gather->error =
            store_write_at(gather->fd, gather->data.data, gather->data.size, gather->start);
    gather->data.size = 0;
}

void gather_begin(struct gather *gather) {
    *gather = (struct gather){.fd = -1, .data = gather->data};
    current = gather;
}

int gather_end(struct gather *gather) {
    current = NULL;
    write_gathered(gather);
    return gather->error;
}

bool gather_seek(off_t offset) {
    if (current)
        current->position = offset;
    return current;
}

bool gather_write(int fd, const void *data, size_t size) {
    struct gather *gather = current;

    if (!gather)
        return false;
    if (fd != gather->fd || gather->position != gather->start + (off_t)gather->data.size) {
        write_gathered(gather);
        gather->fd = fd;
        gather->start = gather->position;
    }
    buffer_append(&gather->data, data, size);
    gather->position += (off_t)size;
    return true;
}
