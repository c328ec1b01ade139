#include "net/http/recycler.h"

#include <stdckdint.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/check.h"
#include "base/memory.h"

enum { SIZE_STEP = 64, RECYCLED_SIZE_MAX = RECYCLED_SIZES * SIZE_STEP, BYTES_MAX = 256 * 1024 };

enum {
    LARGE_SIZE = 16 * 1024,
    /* Large blocks get their own mapping only while their number is between these two. A few blocks
     * are not worth the system calls, and the kernel allows a process about 65,000 mappings. */
    MAPPED_FROM = 100,
    MAPPED_UNTIL = 30000,
};

struct recycled_block {
    union {
        struct recycled_block *next; /* the next free block; small blocks only */
        bool is_mapped;              /* large blocks only */
    };
    size_t size; /* of the data */
    _Alignas(max_align_t) uint8_t data[];
};

static struct recycled_block *block_of(void *data) {
    return (struct recycled_block *)((uint8_t *)data - offsetof(struct recycled_block, data));
}

static struct recycled_block **list_for(struct recycler *recycler, size_t size) {
    return size <= RECYCLED_SIZE_MAX ? &recycler->free[size / SIZE_STEP - 1] : NULL;
}

static struct recycled_block *new_large_block(struct recycler *recycler, size_t size) {
    size_t count = recycler->large_blocks++, total = sizeof(struct recycled_block) + size;
    struct recycled_block *block = MAP_FAILED;

    if (count >= MAPPED_FROM && count < MAPPED_UNTIL && sysconf(_SC_PAGESIZE) < LARGE_SIZE)
        block = mmap(NULL, total, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (block == MAP_FAILED) {
        block = xmalloc(total);
        block->is_mapped = false;
        return block;
    }
    /* Adjacent mappings merge, and a huge page would make all of them resident. */
    (void)madvise(block, total, MADV_NOHUGEPAGE);
    block->is_mapped = true;
    return block;
}

static void free_large_block(struct recycler *recycler, struct recycled_block *block) {
    recycler->large_blocks--;
    if (block->is_mapped)
        (void)munmap(block, sizeof *block + block->size);
    else
        free(block);
}

static void *take(size_t size, void *data) {
    struct recycler *recycler = data;
    struct recycled_block *block, **list;

    check(size <= SIZE_MAX / 2);
    size = roundup(MAX(size, 1), SIZE_STEP);
    list = list_for(recycler, size);
    if (list && *list) {
        block = *list;
        *list = block->next;
        recycler->bytes -= size;
    } else {
        block = size < LARGE_SIZE ? xmalloc(sizeof *block + size) : new_large_block(recycler, size);
        block->size = size;
    }
    return block->data;
}

static void give_back(void *memory, void *data) {
    struct recycler *recycler = data;
    struct recycled_block *block, **list;

    if (!memory)
        return;
    block = block_of(memory);
    if (block->size >= LARGE_SIZE) {
        free_large_block(recycler, block);
        return;
    }
    list = list_for(recycler, block->size);
    if (!list || recycler->bytes + block->size > BYTES_MAX) {
        free(block);
        return;
    }
    block->next = *list;
    *list = block;
    recycler->bytes += block->size;
}

static void *take_zeroed(size_t count, size_t size, void *data) {
    check(!ckd_mul(&size, count, size));
    return memset(take(size, data), 0, size);
}

static void *resize(void *memory, size_t size, void *data) {
    void *resized = take(size, data);

    if (memory)
        memcpy(resized, memory, MIN(size, block_of(memory)->size));
    give_back(memory, data);
    return resized;
}

nghttp2_mem recycler_allocator(struct recycler *recycler) {
    return (nghttp2_mem){.mem_user_data = recycler,
                         .malloc = take,
                         .free = give_back,
                         .calloc = take_zeroed,
                         .realloc = resize};
}

void recycler_deinit(struct recycler *recycler) {
    for (size_t i = 0; i < RECYCLED_SIZES; i++) {
        while (recycler->free[i]) {
            struct recycled_block *block = recycler->free[i];

            recycler->free[i] = block->next;
            free(block);
        }
    }
    recycler->bytes = 0;
}
