#include "raftkvctl/bulk/lock_keys.h"

#include <inttypes.h>
#include <string.h>

#include "cluster/turn_key.h"

static bool is_below(struct bytes key, const char *folder) {
    return key.size > strlen(folder) && memcmp(key.data, folder, strlen(folder)) == 0;
}

/* Whether `text` is the ID of the lease. The key of every lock ends with that ID, which libraftkv
 * writes in decimal, and etcd's clients in hexadecimal. */
static bool is_lease(struct bytes text, uint64_t lease) {
    _cleanup_free_ char *decimal = xasprintf("%" PRIu64, lease),
                        *hex = xasprintf("%" PRIx64, lease);

    return bytes_compare(text, text_bytes(decimal)) == 0 ||
           bytes_compare(text, text_bytes(hex)) == 0;
}

bool is_turn_key(struct bytes key) {
    return bytes_compare(key, text_bytes(TURN_KEY)) == 0;
}

bool is_key_of_lock(const Raftkv__V1__KeyValue *item) {
    const uint8_t *slash =
        item && item->lease > 0 ? memrchr(item->key.data, '/', item->key.len) : NULL;
    struct bytes name;

    if (item && is_turn_key(bytes_in(item->key)))
        return true;
    if (!slash || slash == item->key.data)
        return false;
    name = (struct bytes){item->key.data, (size_t)(slash - item->key.data)};
    return is_below(name, "locks/") || is_below(name, "elections/") ||
           is_lease((struct bytes){slash + 1, item->key.len - name.size - 1}, item->lease);
}
