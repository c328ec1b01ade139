#include "library/nodes/dial.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "base/check.h"
#include "base/memory.h"

/* The timeout of one dial. It can be short, because an unanswered SYN holds no place in the node's
 * queue, so a new dial is as good as a retransmission. */
enum { DIAL_TIME_MS = 2000 };
/* The end of a patient dial, and so the longest round trip over which a client can connect. */
enum { PATIENT_TIME_MS = 5000 };

void dial_stop(struct dial *dial) {
    if (!dial->done)
        return;
    loop_close(dial->loop, &dial->source);
    dial->done = NULL;
}

static void finish(struct dial *dial, int result) {
    dial_cb done = dial->done;

    if (result >= 0)
        loop_remove(dial->loop, &dial->source);
    dial_stop(dial);
    done(dial, result);
}

static void on_ready(struct source *source, uint32_t) {
    int error = 0;

    if (getsockopt(source->fd, SOL_SOCKET, SO_ERROR, &error, &(socklen_t){sizeof error}) < 0)
        error = errno;
    finish(container_of(source, struct dial, source), error ? -error : source->fd);
}

int dial_socket(const union socket_address *address, int segment_size) {
    int fd = socket(address->any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), error;

    if (fd < 0)
        return -errno;
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    if (segment_size > 0)
        setsockopt(fd, IPPROTO_TCP, TCP_MAXSEG, &segment_size, sizeof(int));
    if (connect(fd, &address->any, sizeof *address) == 0 || errno == EINPROGRESS)
        return fd;
    error = errno;
    close(fd);
    return -error;
}

static int start_connecting(struct dial *dial, const union socket_address *address) {
    int fd = dial_socket(address, dial->segment_size);

    dial->source = (struct source){.fd = fd < 0 ? -1 : fd, .ready = on_ready};
    return fd < 0 ? fd : loop_add(dial->loop, &dial->source, EPOLLOUT);
}

void dial_address(struct dial *dial, struct loop *loop, const union socket_address *address,
                  dial_cb done) {
    check(!dial->done);
    dial->loop = loop;
    dial->done = done;
    dial->started = loop_now();
    dial->is_overdue = false;
    dial->error = start_connecting(dial, address);
    loop_wake(loop, dial->error ? 0 : dial->started + DIAL_TIME_MS);
}

static void time_out(struct dial *dial) {
    if (!dial->is_patient || dial->is_overdue) {
        finish(dial, -ETIMEDOUT);
        return;
    }
    dial->is_overdue = true;
    loop_wake(dial->loop, dial->started + PATIENT_TIME_MS);
    dial->done(dial, -ETIMEDOUT);
}

void dial_woken(struct dial *dial) {
    uint64_t end = dial->started + (dial->is_overdue ? PATIENT_TIME_MS : DIAL_TIME_MS);
    struct pollfd entry = {.fd = dial->source.fd, .events = POLLOUT};

    if (!dial->done)
        return;
    if (dial->error)
        finish(dial, dial->error);
    else if (poll(&entry, 1, 0) > 0) /* check before timing out: the loop may not have run */
        on_ready(&dial->source, 0);
    else if (loop_is_due(dial->loop, end, loop_now()))
        time_out(dial);
}
