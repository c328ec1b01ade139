/*
 * send_queue: bytes that wait to be sent on one connection. The queues of a pool store equal large
 * pieces only once, so a value that goes to a thousand clients is in memory only once.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/memory.h"

enum {
    SEND_SHARED_MIN = 16 * 1024, /* smaller pieces are copied */
    SEND_POOL_SLOTS = 1024,
};

struct send_block;
struct send_segment;

/* A zeroed pool is empty. It holds no memory once its queues are empty. */
struct send_pool {
    struct send_block *slots[SEND_POOL_SLOTS]; /* the newest shared block of each hash */
    size_t memory;                             /* bytes that all queues hold */
};

/* To create an empty queue, set `pool` and zero the rest. */
struct send_queue {
    struct send_pool *pool;
    struct send_segment *first, *last;
    size_t size; /* bytes to be sent */
};

/* Appends a copy of the data. To let queues share a value, append it as a piece of its own. */
void send_queue_append(struct send_queue *queue, const uint8_t *data, size_t size);
/* Moves up to `size` bytes from the front of the queue to the end of the buffer. */
void send_queue_take(struct send_queue *queue, size_t size, struct buffer *buffer);
void send_queue_clear(struct send_queue *queue);
