#include "net/send_queue.h"

#include "base/crc32c.h"

enum {
    SAMPLE_SIZE = 256,           /* bytes hashed at each end of a piece */
    PRIVATE_SIZE_MAX = 64 * 1024 /* the limit for a block that collects small pieces */
};

struct send_block {
    struct buffer bytes;
    size_t references;
    /* The block's slot in the pool; NULL if the block is private and may grow. */
    struct send_block **slot;
};

struct send_segment {
    struct send_segment *next;
    struct send_block *block;
    size_t offset; /* bytes already taken */
};

static void push(struct send_queue *queue, struct send_block *block) {
    struct send_segment *segment = xcalloc(1, sizeof *segment);

    segment->block = block;
    block->references++;
    *(queue->last ? &queue->last->next : &queue->first) = segment;
    queue->last = segment;
}

static void pop(struct send_queue *queue) {
    struct send_segment *segment = queue->first;
    struct send_block *block = segment->block;

    queue->first = segment->next;
    if (!queue->first)
        queue->last = NULL;
    free(segment);
    if (--block->references > 0)
        return;
    if (block->slot && *block->slot == block)
        *block->slot = NULL;
    queue->pool->memory -= block->bytes.capacity;
    buffer_deinit(&block->bytes);
    free(block);
}

/* Returns a shared block with this data, and creates it if necessary. Only the start and the end of
 * the data are hashed, because a collision merely costs a copy. */
static struct send_block *find_or_add(struct send_pool *pool, const uint8_t *data, size_t size) {
    uint32_t head = crc32c((uint32_t)size, data, SAMPLE_SIZE);
    uint32_t hash = crc32c(head, data + size - SAMPLE_SIZE, SAMPLE_SIZE);
    struct send_block **slot = &pool->slots[hash % SEND_POOL_SLOTS];

    if (*slot && (*slot)->bytes.size == size && memcmp((*slot)->bytes.data, data, size) == 0)
        return *slot;
    *slot = xmalloc(sizeof **slot);
    **slot = (struct send_block){.bytes = {xmemdup(data, size), size, size}, .slot = slot};
    pool->memory += size;
    return *slot;
}

static void append_private(struct send_queue *queue, const uint8_t *data, size_t size) {
    struct send_block *block = queue->last ? queue->last->block : NULL;

    if (!block || block->slot || block->bytes.size + size > PRIVATE_SIZE_MAX) {
        block = xcalloc(1, sizeof *block);
        push(queue, block);
    }
    queue->pool->memory -= block->bytes.capacity;
    buffer_append(&block->bytes, data, size);
    queue->pool->memory += block->bytes.capacity;
}

void send_queue_append(struct send_queue *queue, const uint8_t *data, size_t size) {
    if (size >= SEND_SHARED_MIN)
        push(queue, find_or_add(queue->pool, data, size));
    else if (size > 0)
        append_private(queue, data, size);
    queue->size += size;
}

void send_queue_take(struct send_queue *queue, size_t size, struct buffer *buffer) {
    while (queue->first && size > 0) {
        struct send_segment *segment = queue->first;
        size_t left = segment->block->bytes.size - segment->offset;
        size_t taken = left < size ? left : size;

        buffer_append(buffer, segment->block->bytes.data + segment->offset, taken);
        segment->offset += taken;
        queue->size -= taken;
        size -= taken;
        if (taken == left)
            pop(queue);
    }
}

void send_queue_clear(struct send_queue *queue) {
    while (queue->first)
        pop(queue);
    queue->size = 0;
}
