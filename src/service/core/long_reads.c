#include "service/core/long_reads.h"

#include "service/core/core.h"
#include "service/core/read.h"

enum {
    /* While long reads hold more bytes than this, only the largest one runs, and new reads keep no
     * partial result. */
    HELD_BYTES_MAX = 16 * 1024 * 1024,
    /* While a tenant's reads hold more bytes than this, only its largest read runs, so that one
     * tenant cannot use up HELD_BYTES_MAX. */
    TENANT_HELD_BYTES_MAX = HELD_BYTES_MAX / 2,
};

void long_reads_init(struct long_reads *reads, uint32_t slice_work) {
    *reads = (struct long_reads){.slice_work = slice_work ?: KV_SLICE_WORK};
    list_init(&reads->waiting);
}

static void release_data(struct read *read) {
    if (read->call->handler->reader->release)
        read->call->handler->reader->release(read);
    free(read->refused);
}

void read_prepare(struct read *read) {
    if (read->call->handler->reader->prepare)
        read->call->handler->reader->prepare(read);
}

void read_reset(struct read *read) {
    release_data(read);
    memset(read->data, 0, read->call->handler->reader->size);
    *read = (struct read){.call = read->call, .data = read->data, .admission = read->admission};
}

void read_release(struct read *read) {
    release_data(read);
    kv_pin_release(&read->pin);
    if (read->admission)
        read_queue_release(read->call->service, read->admission);
    call_release(read->call);
}

static void append(struct long_reads *reads, struct read *read) {
    struct tenant *tenant = read->call->tenant;

    kv_pin_set(&read->call->service->pinning.pins, &read->pin, read->oldest, KV_PIN_UNLIMITED);
    if (tenant->long_read_turn == 0)
        tenant->long_read_turn = ++reads->turns;
    tenant->long_read_bytes += read->bytes;
    reads->bytes += read->bytes;
    list_append(&reads->waiting, &read->link);
}

void long_reads_add(struct long_reads *reads, struct read *read, bool first) {
    size_t size = read->call->handler->reader->size;
    struct read *kept = xmalloc(sizeof *kept + size);
    struct tenant *tenant = read->call->tenant;
    bool is_full = reads->bytes > HELD_BYTES_MAX || tenant->long_read_bytes > TENANT_HELD_BYTES_MAX;

    kv_pin_release(&read->pin);
    *kept = *read;
    kept->data = memcpy(kept + 1, read->data, size);
    if (!kept->started || (first && is_full))
        read_reset(kept);
    append(reads, kept);
}

void long_reads_start(struct long_reads *reads, struct call *call,
                      struct admitted_read *admission) {
    struct read *read = xcalloc(1, sizeof *read + call->handler->reader->size);

    *read = (struct read){.call = call, .data = read + 1, .admission = admission};
    call_hold(call);
    append(reads, read);
}

static void uncount(struct long_reads *reads, const struct read *read, size_t bytes) {
    read->call->tenant->long_read_bytes -= bytes;
    reads->bytes -= bytes;
}

static void drop_ended(struct long_reads *reads) {
    for (struct list *each = reads->waiting.next, *next; each != &reads->waiting; each = next) {
        struct read *read = container_of(each, struct read, link);

        next = each->next;
        if (!read->call->ended)
            continue;
        list_remove(&read->link);
        uncount(reads, read, read->bytes);
        read_release(read);
        free(read);
    }
}

/* Whether `read` should run before `older`, which has waited longer. */
static bool overtakes(const struct long_reads *reads, const struct read *read,
                      const struct read *older) {
    const struct tenant *tenant = read->call->tenant;

    if (reads->bytes > HELD_BYTES_MAX)
        return read->bytes > older->bytes;
    if (tenant != older->call->tenant)
        return tenant->long_read_turn < older->call->tenant->long_read_turn;
    return tenant->long_read_bytes > TENANT_HELD_BYTES_MAX && read->bytes > older->bytes;
}

static bool may_run(const struct long_reads *reads, const struct tenant *tenant) {
    return (reads->running == 0 || reads->bytes <= HELD_BYTES_MAX) &&
           (tenant->long_reads_running == 0 || tenant->long_read_bytes <= TENANT_HELD_BYTES_MAX);
}

struct read *long_reads_next(struct long_reads *reads) {
    struct read *chosen = NULL;

    drop_ended(reads);
    for (struct list *each = reads->waiting.next; each != &reads->waiting; each = each->next) {
        struct read *read = container_of(each, struct read, link);

        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): drop_ended() unlinks what it frees */
        if (may_run(reads, read->call->tenant) && (!chosen || overtakes(reads, read, chosen)))
            chosen = read;
    }
    if (!chosen)
        return NULL;
    list_remove(&chosen->link);
    reads->running++;
    chosen->call->tenant->long_reads_running++;
    chosen->call->tenant->long_read_turn = ++reads->turns;
    return chosen;
}

void long_reads_end_slice(struct long_reads *reads, const struct read *read, size_t bytes) {
    reads->running--;
    read->call->tenant->long_reads_running--;
    uncount(reads, read, bytes);
}

/* All calls have ended by now. */
void long_reads_deinit(struct long_reads *reads) {
    drop_ended(reads);
}
