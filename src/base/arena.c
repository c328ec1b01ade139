#include "base/arena.h"

#include "base/memory.h"

enum { ALIGNMENT = 16, SPARE_MAX = 64 * 1024 };

struct piece {
    struct piece *next;
    size_t size;
    _Alignas(ALIGNMENT) uint8_t data[];
};

void arena_init(struct arena *arena, uint8_t *memory, size_t size) {
    arena->pieces = NULL;
    arena->free = memory;
    arena->left = arena->last_size = size;
}

void *arena_take(struct arena *arena, size_t size) {
    size = (size + ALIGNMENT - 1) & ~(size_t)(ALIGNMENT - 1);
    if (size > arena->left || !arena->free) {
        size_t spare = 2 * arena->last_size;
        struct piece *piece;

        arena->last_size = size + (spare < SPARE_MAX ? spare : SPARE_MAX);
        piece = xmalloc(sizeof *piece + arena->last_size);
        piece->next = arena->pieces;
        piece->size = arena->last_size;
        arena->pieces = piece;
        arena->free = piece->data;
        arena->left = arena->last_size;
    }
    arena->free += size;
    arena->left -= size;
    return arena->free - size;
}

size_t arena_allocated(const struct arena *arena) {
    size_t size = 0;

    for (const struct piece *piece = arena->pieces; piece; piece = piece->next)
        size += piece->size;
    return size;
}

void arena_deinit(struct arena *arena) {
    struct piece *piece;

    while ((piece = arena->pieces)) {
        arena->pieces = piece->next;
        free(piece);
    }
}
