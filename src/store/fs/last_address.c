#include "store/fs/last_address.h"

#include <string.h>

#include "base/address.h"
#include "base/memory.h"
#include "store/fs/sync.h"

#define ADDRESS_FILE "peer-address"

void last_address_read(const char *directory, char ret[static ADDRESS_MAX + 1]) {
    _cleanup_free_ char *text = NULL;

    if (store_read_file(directory, ADDRESS_FILE, &text) < 0 ||
        store_text_get(text, "address", ret, ADDRESS_MAX + 1) < 0 || !address_valid(ret))
        ret[0] = 0;
}

int last_address_write(const char *directory, const char *address) {
    _cleanup_free_ char *text = xasprintf("address=%s\n", address);
    char recorded[ADDRESS_MAX + 1];

    last_address_read(directory, recorded);
    return strcmp(recorded, address) == 0 ? 0 : store_replace_file(directory, ADDRESS_FILE, text);
}
