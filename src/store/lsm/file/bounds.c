#include "store/lsm/file/bounds.h"

#include <sys/param.h>

enum { EXTRA_BYTES = 16 };

static size_t shared_with(const struct row_key *key, const struct row_key *other) {
    return other && other->space == key->space ? key_common_prefix(key->bytes, other->bytes) : 0;
}

struct row_key file_lower_bound(const struct file *file, const struct row_key *before) {
    const struct row_key *first = &file->first.key;
    size_t size =
        MAX(shared_with(first, &file->last.key), shared_with(first, before)) + EXTRA_BYTES;

    if (first->bytes.size <= size)
        return *first;
    return (struct row_key){first->space, {first->bytes.data, size}, 0};
}

void file_upper_bound(const struct file *file, const struct row_key *after, struct saved_key *ret) {
    const struct row_key *last = &file->last.key;
    size_t shared = MAX(shared_with(last, &file->first.key), shared_with(last, after));
    size_t size = shared + EXTRA_BYTES;

    saved_key_set(ret, last);
    /* `after` may itself be a lower bound, which says nothing about the bytes that it lacks. */
    if (after && row_key_compare(last, after) >= 0)
        return;
    while (size < last->bytes.size && last->bytes.data[size - 1] == UINT8_MAX)
        size++;
    if (size >= last->bytes.size)
        return;
    ret->memory[size - 1]++;
    ret->key.bytes.size = size;
    ret->key.number = ROW_CURRENT;
}
