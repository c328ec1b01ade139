#include "client/write/revert_locks.h"

#include <inttypes.h>

#include "client/compare/selection.h"
#include "client/output/text.h"

/* Returns the part of the key before its first slash, if that part is "locks" or "elections".
 * Otherwise returns empty bytes. */
static struct bytes own_folder(struct bytes key) {
    const uint8_t *slash = key.size > 0 ? memchr(key.data, '/', key.size) : NULL;
    const struct bytes folder = {key.data, slash ? (size_t)(slash - key.data) : 0};
    bool is_own = bytes_compare(folder, text_bytes("locks")) == 0 ||
                  bytes_compare(folder, text_bytes("elections")) == 0;

    return is_own ? folder : (struct bytes){0};
}

/* Whether `text` is the ID of the lease. The key of every lock ends with that ID, which libraftkv
 * writes in decimal, and etcd's clients in hexadecimal. */
static bool is_lease(struct bytes text, uint64_t lease) {
    _cleanup_free_ char *decimal = xasprintf("%" PRIu64, lease),
                        *hex = xasprintf("%" PRIx64, lease);

    return bytes_compare(text, text_bytes(decimal)) == 0 ||
           bytes_compare(text, text_bytes(hex)) == 0;
}

struct bytes lock_name_of(const Raftkv__V1__KeyValue *item) {
    const uint8_t *slash = item->lease > 0 ? memrchr(item->key.data, '/', item->key.len) : NULL;
    const struct bytes name = {item->key.data, slash ? (size_t)(slash - item->key.data) : 0};

    if (name.size == 0 ||
        (own_folder(name).size == 0 &&
         !is_lease((struct bytes){slash + 1, item->key.len - name.size - 1}, item->lease)))
        return (struct bytes){0};
    return name;
}

void broken_locks_add(struct broken_locks *locks, const Raftkv__V1__KeyValue *item) {
    const struct bytes name = lock_name_of(item);

    if (name.size == 0)
        return;
    for (size_t i = 0; i < locks->count; i++)
        if (bytes_compare(buffer_bytes(&locks->names[i]), name) == 0)
            return;
    if (locks->count < BROKEN_LOCKS_MAX)
        buffer_set(&locks->names[locks->count++], name);
    else
        locks->has_more = true;
}

static void print_exclusion(struct bytes folder) {
    _cleanup_(buffer_deinit) struct buffer pattern = BUFFER_NULL;
    _cleanup_free_ char *word = NULL;

    for (size_t i = 0; i < folder.size; i++)
        /* Replace quotes and glob characters with the wildcard "?", so that they need no escaping.
         * A NUL byte is replaced too, because strchr() finds the terminator. */
        if (strchr("'*[\\", folder.data[i]))
            buffer_append_text(&pattern, "?");
        else
            buffer_append(&pattern, &folder.data[i], 1);
    buffer_append_text(&pattern, "/*");
    /* Quote the pattern as '...' if possible, not as $'...'. A shell that lacks the second syntax
     * would silently pass on a wrong pattern, which excludes nothing. */
    if (text_is_printable(pattern.data, pattern.size, false))
        word = xasprintf("'%.*s'", (int)pattern.size, (const char *)pattern.data);
    else
        word = text_shell_word(pattern.data, pattern.size);
    fprintf(stderr, " --exclude=%s", word);
}

void broken_locks_warn(const struct broken_locks *locks, const struct arguments *arguments) {
    struct bytes previous = {0};

    if (locks->count == 0)
        return;
    progress_end();
    warning("this breaks locks that are in use. A holder whose key is deleted is killed:");
    for (size_t i = 0; i < locks->count; i++) {
        _cleanup_free_ char *name = text_escape(locks->names[i].data, locks->names[i].size);

        fprintf(stderr, "  %s\n", name);
    }
    if (locks->has_more)
        fputs("  ... and more, which are named once these are left out.\n", stderr);
    if (selection_key(arguments))
        return;
    fputs("To leave them out, add", stderr);
    for (size_t i = 0; i < locks->count; i++) {
        const struct bytes name = buffer_bytes(&locks->names[i]);
        const struct bytes folder = own_folder(name).size > 0 ? own_folder(name) : name;

        if (bytes_compare(folder, previous) != 0)
            print_exclusion(folder);
        previous = folder;
    }
    fputs("\n", stderr);
}

void broken_locks_deinit(struct broken_locks *locks) {
    for (size_t i = 0; i < locks->count; i++)
        buffer_deinit(&locks->names[i]);
}
