/*
 * Memory. raftkv limits every queue and buffer, so running out of memory means that the machine is
 * out of it; where nothing sensible is left to do the process ends (`xmalloc` and friends) and
 * recovers at its next start. Sizes that come from outside are checked against a limit before
 * anything is allocated.
 */
#pragma once

#include <endian.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

void *xmalloc(size_t size);
void *xcalloc(size_t count, size_t size);
void *xrealloc(void *memory, size_t size);
char *xstrdup(const char *text);
void *xmemdup(const void *data, size_t size);
char *xasprintf(const char *format, ...) __attribute__((format(printf, 1, 2)));

static inline void free_pointer(void *pointer) {
    free(*(void **)pointer);
}

/* Frees the variable when it goes out of scope. */
#define _cleanup_free_ __attribute__((cleanup(free_pointer)))
#define _cleanup_(function) __attribute__((cleanup(function)))

/* The build clears every local variable. This exempts a large one on the path of each request. */
#define _uninitialized_ __attribute__((uninitialized))

/* Takes the value of a pointer variable and leaves NULL. */
#define TAKE(pointer)                         \
    ({                                        \
        __typeof__(pointer) *_p = &(pointer); \
        __typeof__(pointer) _v = *_p;         \
        *_p = NULL;                           \
        _v;                                   \
    })

/* The structure that holds a member, from a pointer to the member. */
#define container_of(pointer, type, member) ((type *)((char *)(pointer)-offsetof(type, member)))

/* A piece of memory that somebody else owns. */
struct bytes {
    const uint8_t *data;
    size_t size;
};

/* Without the terminating NUL. */
static inline struct bytes text_bytes(const char *text) {
    return (struct bytes){(const uint8_t *)text, strlen(text)};
}

/* For qsort() of an array of strings. */
static inline int compare_strings(const void *a, const void *b) {
    return strcmp(*(char *const *)a, *(char *const *)b);
}

/* The order of keys: below 0, 0 or above 0, as memcmp(). What another one begins with is before it.
 */
static inline int bytes_compare(struct bytes a, struct bytes b) {
    size_t common = a.size < b.size ? a.size : b.size;
    int order = common > 0 ? memcmp(a.data, b.data, common) : 0; /* an empty one may be at NULL */

    return order != 0 ? order : (a.size > b.size) - (a.size < b.size);
}

/* A growing byte buffer. Zero-initialised is empty. */
struct buffer {
    uint8_t *data;
    size_t size;
    size_t capacity;
};

#define BUFFER_NULL ((struct buffer){0})

static inline struct bytes buffer_bytes(const struct buffer *buffer) {
    return (struct bytes){buffer->data, buffer->size};
}

/* Makes room for `size` more bytes and returns where they go; add them to buffer->size yourself. */
uint8_t *buffer_reserve(struct buffer *buffer, size_t size);
void buffer_append(struct buffer *buffer, const void *data, size_t size);
/* Drops the first `size` bytes. */
void buffer_consume(struct buffer *buffer, size_t size);
void buffer_deinit(struct buffer *buffer);

/* Without the terminating NUL. */
static inline void buffer_append_text(struct buffer *buffer, const char *text) {
    buffer_append(buffer, text, strlen(text));
}

static inline void buffer_append_le32(struct buffer *buffer, uint32_t number) {
    number = htole32(number);
    buffer_append(buffer, &number, sizeof number);
}

static inline void buffer_append_le64(struct buffer *buffer, uint64_t number) {
    number = htole64(number);
    buffer_append(buffer, &number, sizeof number);
}

/* Replaces the contents. `bytes` must not point into the buffer. */
static inline void buffer_set(struct buffer *buffer, struct bytes bytes) {
    buffer->size = 0;
    buffer_append(buffer, bytes.data, bytes.size);
}

/* Appends a NUL, and returns the contents, which still belong to the buffer. */
static inline char *buffer_finish_text(struct buffer *buffer) {
    buffer_append(buffer, "", 1);
    return (char *)buffer->data;
}
