#include "kv/core/range.h"

#include <string.h>

#include "base/memory.h"

bool bytes_begin_with(struct bytes whole, struct bytes beginning) {
    return whole.size >= beginning.size &&
           (beginning.size == 0 || memcmp(whole.data, beginning.data, beginning.size) == 0);
}

bool range_has_begun(const struct kv_range *range, struct bytes key) {
    return bytes_compare(key, range->from) >= 0 && bytes_compare(key, range->prefix) >= 0;
}

bool range_has_ended(const struct kv_range *range, struct bytes key) {
    if (range->to.size > 0 && bytes_compare(key, range->to) >= 0)
        return true;
    return bytes_compare(key, range->prefix) > 0 && !bytes_begin_with(key, range->prefix);
}

struct bytes range_first(const struct kv_range *range) {
    return bytes_compare(range->from, range->prefix) < 0 ? range->prefix : range->from;
}

/* Returns the first key after all keys with the prefix, or empty bytes if there is none. To get it,
 * this drops trailing 0xff bytes from the prefix, and increments the last remaining byte. */
static struct bytes behind_prefix(struct bytes prefix, uint8_t **ret_memory) {
    while (prefix.size > 0 && prefix.data[prefix.size - 1] == 0xff)
        prefix.size--;
    if (prefix.size == 0)
        return prefix;
    *ret_memory = xmemdup(prefix.data, prefix.size);
    (*ret_memory)[prefix.size - 1]++;
    return (struct bytes){*ret_memory, prefix.size};
}

struct bytes range_end(const struct kv_range *range, uint8_t **ret_memory) {
    struct bytes end = behind_prefix(range->prefix, ret_memory);

    if (range->to.size > 0 && (end.size == 0 || bytes_compare(range->to, end) < 0))
        return range->to;
    return end;
}

bool ranges_are_apart(const struct kv_range *a, const struct kv_range *b) {
    return range_has_ended(a, range_first(b)) || range_has_ended(b, range_first(a));
}

struct kv_range kv_range_of(const Raftkv__V1__KeyRange *range) {
    return (struct kv_range){
        .prefix = {range->prefix.data, range->prefix.len},
        .from = {range->from.data, range->from.len},
        .to = {range->to.data, range->to.len},
    };
}
