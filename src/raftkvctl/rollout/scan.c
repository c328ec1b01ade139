#include "raftkvctl/rollout/scan.h"

#include "base/limits.h"
#include "library/internal.h"

static int read_page(struct invocation *invocation, Raftkv__V1__ListRequest *list, Response **ret,
                     struct failure *failure) {
    invocation_restart_timeout(invocation);
    return transport_call_checked(invocation->transport, REQUEST_OF(LIST, list, list), ret,
                                  failure);
}

int scan_prefix(struct invocation *invocation, struct prefix_scan scan, struct failure *failure) {
    Raftkv__V1__ListRequest list = RAFTKV__V1__LIST_REQUEST__INIT;
    _cleanup_(buffer_deinit) struct buffer continuation = BUFFER_NULL;

    list.prefix = bytes_field_of(scan.prefix);
    list.revision = scan.revision;
    list.limit = LIST_ITEMS_MAX;
    do {
        _cleanup_(response_free) Response *page = NULL;
        int r = read_page(invocation, &list, &page, failure);

        if (r == ERROR_COMPACTED) {
            list.revision = 0;
            r = read_page(invocation, &list, &page, failure);
        }
        if (r != 0)
            return r;
        for (size_t i = 0; i < page->list->n_items; i++) {
            const struct raftkv_item item = item_of(page->list->items[i]);

            scan.take(scan.data, &item);
        }
        buffer_set(&continuation, bytes_in(page->list->continuation));
        list.continuation = bytes_field(continuation.data, continuation.size);
        list.revision = list.revision ?: page->list->revision;
    } while (continuation.size > 0);
    return 0;
}

static void add_if_pushed(void *builder, const struct raftkv_item *item) {
    if (item->lease == 0)
        version_add(builder, item);
}

int scan_version(struct invocation *invocation, const char *prefix, uint64_t revision,
                 struct rollout_version *ret, struct failure *failure) {
    const struct file_keys keys = {.prefix = text_bytes(prefix)};
    _cleanup_(file_modes_deinit) struct file_modes modes = {0};
    struct version_builder builder = {.modes = &modes};
    struct rollout_version version;
    int r;

    invocation_restart_timeout(invocation);
    r = file_modes_read(&modes, invocation, keys, revision, failure);
    if (r == ERROR_COMPACTED)
        r = file_modes_read(&modes, invocation, keys, 0, failure);
    if (r != 0)
        return r;
    r = scan_prefix(invocation,
                    (struct prefix_scan){prefix, modes.revision, add_if_pushed, &builder}, failure);
    version = version_finish(&builder);
    if (r == 0)
        *ret = version;
    return r;
}
