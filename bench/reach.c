#include "bench/reach.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/memory.h"
#include "library/dial.h"

struct reach {
    struct loop loop;
    struct dial dial;
    const char *address;
    struct failure *failure;
    int fd; /* -1: it can't be reached */
    bool done;
};

static void on_dialled(struct dial *dial, int fd, const char *reason) {
    struct reach *reach = container_of(dial, struct reach, dial);

    reach->fd = fd;
    reach->done = true;
    if (fd < 0)
        failure_set(reach->failure, ERROR_UNAVAILABLE, "%s: %s.", reach->address, reason);
}

static void on_woken(struct loop *loop) {
    dial_woken(&container_of(loop, struct reach, loop)->dial);
}

static void on_turned(struct loop *loop) {
    (void)loop;
}

int endpoint_reach(const char *endpoint, struct sockaddr_storage *ret, socklen_t *ret_size,
                   struct failure *failure) {
    struct reach reach = {.failure = failure, .fd = -1};
    int r = loop_init(&reach.loop);

    if (r < 0)
        return failure_set(failure, ERROR_UNAVAILABLE, "%s: %s.", endpoint, strerror(-r));
    reach.loop.woken = on_woken;
    reach.loop.turned = on_turned;
    reach.address = endpoint;
    dial_address(&reach.dial, &reach.loop, reach.address, on_dialled);
    while (!reach.done)
        check(loop_turn(&reach.loop, -1) == 0);
    dial_deinit(&reach.dial);
    loop_deinit(&reach.loop);
    if (reach.fd < 0)
        return failure->code;
    *ret_size = sizeof *ret;
    r = getpeername(reach.fd, (struct sockaddr *)ret, ret_size) < 0 ? errno : 0;
    close(reach.fd);
    return r ? failure_set(failure, ERROR_UNAVAILABLE, "%s: %s.", endpoint, strerror(r)) : 0;
}
