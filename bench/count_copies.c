/*
 * count_copies: counts the allocations and the copied bytes of a process that loads it before libc
 * (LD_PRELOAD). The totals are two 64-bit numbers in the file that COPY_COUNTS names, which must
 * exist. Copies that the kernel makes, or that are smaller than 1 KiB, are not counted.
 */
#undef _FORTIFY_SOURCE

#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

enum { COPY_SIZE_MIN = 1024 };

/* Reach the real allocator through glibc's internal names, because dlsym() may itself allocate. */
void *libc_malloc(size_t size) __asm__("__libc_malloc");
void *libc_calloc(size_t count, size_t size) __asm__("__libc_calloc");
void *libc_realloc(void *memory, size_t size) __asm__("__libc_realloc");

/* What fortified programs call in place of memcpy() and memmove(). */
void *checked_copy(void *to, const void *from, size_t size, size_t space) __asm__("__memcpy_chk");
void *checked_move(void *to, const void *from, size_t size, size_t space) __asm__("__memmove_chk");

static struct counts {
    _Atomic uint64_t allocations, copied_bytes;
} before_start, *counts = &before_start;

__attribute__((constructor)) static void map_counts(void) {
    int fd = open(getenv("COPY_COUNTS") ?: "", O_RDWR | O_CLOEXEC);
    void *mapped = mmap(NULL, sizeof *counts, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);

    if (mapped == MAP_FAILED)
        abort();
    counts = mapped;
    close(fd);
}

void *malloc(size_t size) {
    counts->allocations++;
    return libc_malloc(size);
}

void *calloc(size_t count, size_t size) {
    counts->allocations++;
    return libc_calloc(count, size);
}

void *realloc(void *memory, size_t size) {
    counts->allocations++;
    return libc_realloc(memory, size);
}

static void *move(void *to, const void *from, size_t size) {
    static void *(*libc_memmove)(void *to, const void *from, size_t size);

    if (!libc_memmove)
        libc_memmove = (__typeof__(libc_memmove))dlsym(RTLD_NEXT, "memmove");
    if (size >= COPY_SIZE_MIN)
        counts->copied_bytes += size;
    return libc_memmove(to, from, size);
}

void *memcpy(void *to, const void *from, size_t size) {
    return move(to, from, size);
}

void *memmove(void *to, const void *from, size_t size) {
    return move(to, from, size);
}

void *checked_copy(void *to, const void *from, size_t size, size_t space) {
    return checked_move(to, from, size, space);
}

void *checked_move(void *to, const void *from, size_t size, size_t space) {
    if (size > space)
        abort();
    return move(to, from, size);
}
