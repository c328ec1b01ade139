/* arena: memory for many small parts, given back as a whole. */
#pragma once

#include <stddef.h>
#include <stdint.h>

/* Zero-initialised is empty. */
struct arena {
    struct piece *pieces; /* taken when the room is used up */
    uint8_t *free;
    size_t left;
    size_t last_size;
};

/* Begins with room that is the caller's, and aligned for anything. */
void arena_init(struct arena *arena, uint8_t *memory, size_t size);
/* Aligned for anything. */
void *arena_take(struct arena *arena, size_t size);
/* Bytes that it has taken from the heap. */
size_t arena_allocated(const struct arena *arena);
void arena_deinit(struct arena *arena);

/* Declares an arena that begins with so much of the stack, and ends with its scope. */
#define ARENA_ON_STACK(name, size)            \
    _Alignas(16) uint8_t name##_memory[size]; \
    __attribute__((cleanup(arena_deinit))) struct arena name = {NULL, name##_memory, (size), (size)}
