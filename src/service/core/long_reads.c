#include "service/core/long_reads.h"

#include <sys/param.h>

#include "service/core/read.h"

enum {
    SLICE_WORK = 4096, /* about a millisecond */
    /* Above this, the largest read runs until it finishes, and new ones keep no partial result. */
    HELD_BYTES_MAX = 16 * 1024 * 1024,
};

void long_reads_init(struct long_reads *reads, uint32_t slice_work) {
    *reads = (struct long_reads){.slice_work = slice_work ?: SLICE_WORK};
    list_init(&reads->waiting);
}

static void release_data(struct read *read) {
    if (read->call->handler->reader->release)
        read->call->handler->reader->release(read);
}

void read_release(struct read *read) {
    release_data(read);
    free(read->refused);
    call_release(read->call);
}

void long_reads_add(struct long_reads *reads, const struct read *read, bool first) {
    size_t size = read->call->handler->reader->size;
    struct read *kept = xmalloc(sizeof *kept + size);

    *kept = *read;
    kept->data = memcpy(kept + 1, read->data, size);
    if (!kept->started || (first && reads->bytes > HELD_BYTES_MAX)) {
        release_data(kept);
        *kept = (struct read){.call = read->call, .data = memset(kept + 1, 0, size)};
    }
    reads->bytes += kept->bytes;
    list_append(&reads->waiting, &kept->link);
}

static void remove_read(struct long_reads *reads, struct read *read) {
    list_remove(&read->link);
    reads->bytes -= read->bytes;
}

static void drop_ended(struct long_reads *reads) {
    for (struct list *each = reads->waiting.next, *next; each != &reads->waiting; each = next) {
        struct read *read = container_of(each, struct read, link);

        next = each->next;
        if (!read->call->ended)
            continue;
        remove_read(reads, read);
        read_release(read);
        free(read);
    }
}

struct read *long_reads_next(struct long_reads *reads, uint64_t *ret_pin) {
    struct read *chosen = NULL;

    drop_ended(reads);
    *ret_pin = UINT64_MAX;
    for (struct list *each = reads->waiting.next; each != &reads->waiting; each = each->next) {
        struct read *read = container_of(each, struct read, link);

        if (!chosen || (reads->bytes > HELD_BYTES_MAX && read->bytes > chosen->bytes))
            chosen = read;
        if (read->started)
            *ret_pin = MIN(*ret_pin, read->slice.revision);
    }
    if (chosen)
        remove_read(reads, chosen);
    return chosen;
}

/* All calls have ended by now. */
void long_reads_deinit(struct long_reads *reads) {
    drop_ended(reads);
}
