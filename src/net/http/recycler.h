/*
 * recycler: an allocator for libnghttp2, which allocates and frees seven small blocks for each
 * request. malloc() caches only a few of each size, too few for a connection's concurrent requests.
 *
 * libnghttp2 also keeps a buffer of 16 KiB for each connection. Only headers and control frames are
 * written to it. The recycler gives that buffer its own mapping, so that its unused pages take no
 * memory.
 */
#pragma once

#include <nghttp2/nghttp2.h>

enum { RECYCLED_SIZES = 4 };

/* Ready for use when zeroed. It keeps at most 256 KiB, and belongs to one thread. */
struct recycler {
    struct recycled_block *free[RECYCLED_SIZES];
    size_t bytes;
    size_t large_blocks; /* in use */
};

nghttp2_mem recycler_allocator(struct recycler *recycler);
/* Frees the cached blocks. libnghttp2 must already have freed all blocks that it has allocated. */
void recycler_deinit(struct recycler *recycler);
