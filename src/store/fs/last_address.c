#include "store/fs/last_address.h"

#include <stdio.h>
#include <string.h>

#include "base/address.h"
#include "base/memory.h"
#include "store/fs/sync.h"

static void read_key(const char *directory, const char *key, char ret[static ADDRESS_MAX + 1]) {
    _cleanup_free_ char *text = NULL;

    if (store_read_file(directory, LAST_ADDRESS_FILE, &text) < 0 ||
        store_text_get(text, key, ret, ADDRESS_MAX + 1) < 0 || !address_valid(ret))
        ret[0] = 0;
}

void last_address_read(const char *directory, char ret[static ADDRESS_MAX + 1]) {
    read_key(directory, "address", ret);
}

void last_address_resolve(const char *directory, const char *configured,
                          char ret[static ADDRESS_MAX + 1]) {
    last_address_read(directory, ret);
    if (strcmp(ret, configured) == 0)
        read_key(directory, "moved", ret);
    else
        ret[0] = 0;
    if (!ret[0])
        snprintf(ret, ADDRESS_MAX + 1, "%s", configured);
}

char *last_address_format_move(const char *configured, const char *moved) {
    return xasprintf("address=%s\nmoved=%s\n", configured, moved);
}

int last_address_write(const char *directory, const char *address) {
    _cleanup_free_ char *text = xasprintf("address=%s\n", address);
    char recorded[ADDRESS_MAX + 1];

    last_address_read(directory, recorded);
    return strcmp(recorded, address) == 0 ? 0
                                          : store_replace_file(directory, LAST_ADDRESS_FILE, text);
}
