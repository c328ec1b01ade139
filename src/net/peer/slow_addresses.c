#include "net/peer/slow_addresses.h"

#include <string.h>
#include <sys/param.h>

#include "base/memory.h"
#include "net/peer/dial.h"
#include "net/peer/links_private.h"

enum { ADDRESSES_MAX = 2 * MEMBERS_MAX };

struct slow_address {
    LIST_ENTRY(slow_address) entry;
    struct dial *probe; /* NULL once it was answered */
    char address[ADDRESS_MAX + 1];
};

static struct slow_address *find(const struct links *links, const char *address) {
    struct slow_address *slow;

    LIST_FOREACH (slow, &links->slow_addresses, entry) {
        if (strcmp(slow->address, address) == 0)
            return slow;
    }
    return NULL;
}

static void forget(struct slow_address *slow) {
    LIST_REMOVE(slow, entry);
    dial_close(slow->probe);
    free(slow);
}

/* Forgets all but the newest `count` addresses. */
static void keep_newest(struct links *links, size_t count) {
    struct slow_address *next;
    size_t seen = 0;

    for (struct slow_address *slow = LIST_FIRST(&links->slow_addresses); slow; slow = next) {
        next = LIST_NEXT(slow, entry);
        if (++seen > count)
            forget(slow);
    }
}

static void on_answered(void *data, const struct identity *, const struct announce_reply *) {
    struct slow_address *slow = data;

    slow->probe = dial_close(slow->probe);
}

static void on_failed(void *data, const struct failure *) {
    struct slow_address *slow = data;

    slow->probe = NULL;
    forget(slow);
}

void slow_addresses_examine(struct links *links, const char *address) {
    struct slow_address *slow;

    if (find(links, address))
        return;
    slow = xcalloc(1, sizeof *slow);
    keep_newest(links, ADDRESSES_MAX - 1);
    strcpy(slow->address, address);
    LIST_INSERT_HEAD(&links->slow_addresses, slow, entry);
    slow->probe = dial_start(&(struct dial_options){
        .network = &links->network,
        .address = address,
        .self = links->handler.identity(links->handler.data),
        .purpose = RAFTKV__V1__LINK_PURPOSE__LINK_PURPOSE_IDENTIFY,
        .timeout_ms = HELLO_TIMEOUT_MS,
        .up = on_answered,
        .failed = on_failed,
        .data = slow,
    });
}

uint64_t slow_addresses_timeout(const struct links *links, const char *address,
                                uint64_t timeout_ms) {
    const struct slow_address *slow = find(links, address);

    return slow && !slow->probe ? MAX(timeout_ms, HELLO_TIMEOUT_MS) : timeout_ms;
}

void slow_addresses_forget(struct links *links, const char *address) {
    struct slow_address *slow = find(links, address);

    if (slow)
        forget(slow);
}

void slow_addresses_forget_all(struct links *links) {
    keep_newest(links, 0);
}
