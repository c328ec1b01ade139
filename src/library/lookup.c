#include "library/lookup.h"

#include <errno.h>
#include <stdatomic.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/check.h"
#include "base/memory.h"

struct lookup {
    atomic_uint owners; /* the client and the thread; the last one frees it */
    int event;
    pid_t process;
    struct host_addresses found;
    atomic_bool ended; /* set after `found` is written */
};

struct lookup *lookup_free(struct lookup *lookup) {
    if (!lookup || atomic_fetch_sub(&lookup->owners, 1) > 1)
        return NULL;
    close(lookup->event);
    free(lookup);
    return NULL;
}

static void on_resolved(void *data, const struct host_addresses *found) {
    struct lookup *lookup = data;

    lookup->found = *found;
    lookup->ended = true;
    check(eventfd_write(lookup->event, 1) == 0);
    lookup_free(lookup);
}

int lookup_new(const char *host, struct lookup **ret, int *ret_fd) {
    struct lookup *lookup;
    int event = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK), r;

    if (event < 0)
        return -errno;
    lookup = xcalloc(1, sizeof *lookup);
    lookup->owners = 2;
    lookup->event = event;
    lookup->process = getpid();
    r = resolver_start(host, on_resolved, lookup);
    if (r < 0) {
        lookup->owners = 1;
        lookup_free(lookup);
        return r;
    }
    *ret = lookup;
    *ret_fd = event;
    return 0;
}

bool lookup_is_inherited(const struct lookup *lookup) {
    return lookup->process != getpid();
}

const struct host_addresses *lookup_result(const struct lookup *lookup) {
    check(lookup->ended);
    return &lookup->found;
}
