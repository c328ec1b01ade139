/* An allocator for many small objects that are freed together. */
#pragma once

#include <stddef.h>
#include <stdint.h>

/* A zeroed arena is valid and empty. */
struct arena {
    struct piece *pieces; /* allocated once the initial buffer is full */
    uint8_t *free;
    size_t left;
    size_t last_size;
};

/* Initializes an arena that first allocates from `memory`, which must be aligned for any type. */
void arena_init(struct arena *arena, uint8_t *memory, size_t size);
/* Allocates `size` bytes, aligned for any type. */
void *arena_take(struct arena *arena, size_t size);
/* Returns the number of bytes allocated from the heap. */
size_t arena_allocated(const struct arena *arena);
void arena_deinit(struct arena *arena);

/* Declares an arena that starts with `size` bytes of stack, and is freed with its scope. */
#define ARENA_ON_STACK(name, size)                                           \
    __attribute__((uninitialized)) _Alignas(16) uint8_t name##_memory[size]; \
    __attribute__((cleanup(arena_deinit))) struct arena name = {NULL, name##_memory, (size), (size)}
