#include "kernel.h"

#include <errno.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <linux/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <sys/timerfd.h>
#include <sysexits.h>

#include "base/check.h"
#include "network.h"
#include "thread.h"

enum { FIRST_FD = 100000, FILES_MAX = 256, SEND_BUFFER_SIZE = 64 * 1024, WAITS_AT_ONCE_MAX = 5000 };

struct file {
    enum { FILE_FREE, FILE_EPOLL, FILE_TIMER, FILE_EVENT, FILE_SOCKET } kind;
    struct tcp *tcp;
    size_t segment_size; /* TCP_MAXSEG, or 0 */
    uint64_t expires_at; /* of a timer; an eventfd "expires" when it is written */
    struct file *set;    /* the epoll set that it is in, or NULL */
    struct epoll_event event;
};

static struct file files[FILES_MAX], *files_end = files;
static void (*check_exit)(void);

int fake_clock_gettime(clockid_t clock, struct timespec *ret) __asm__("__wrap_clock_gettime");
ssize_t fake_getrandom(uint8_t *ret, size_t size, unsigned flags) __asm__("__wrap_getrandom");
int fake_close(int fd) __asm__("__wrap_close");
int real_close(int fd) __asm__("__real_close");
int fake_timerfd_create(int clock, int flags) __asm__("__wrap_timerfd_create");
int fake_timerfd_settime(int fd, int flags, const struct itimerspec *time,
                         struct itimerspec *ret) __asm__("__wrap_timerfd_settime");
int fake_eventfd(unsigned count, int flags) __asm__("__wrap_eventfd");
int fake_eventfd_read(int fd, const eventfd_t *ret) __asm__("__wrap_eventfd_read");
int fake_eventfd_write(int fd, eventfd_t count) __asm__("__wrap_eventfd_write");
int fake_pthread_join(pthread_t thread, void **ret) __asm__("__wrap_pthread_join");
int real_pthread_join(pthread_t thread, void **ret) __asm__("__real_pthread_join");
_Noreturn void fake_exit(int status) __asm__("__wrap__exit");
_Noreturn void real_exit(int status) __asm__("__real__exit");
int fake_epoll_create1(int flags) __asm__("__wrap_epoll_create1");
int fake_epoll_ctl(int set, int operation, int fd,
                   const struct epoll_event *event) __asm__("__wrap_epoll_ctl");
int fake_epoll_wait(int set, struct epoll_event *ret, int count,
                    int timeout) __asm__("__wrap_epoll_wait");
int fake_poll(struct pollfd *entry, nfds_t count, int timeout) __asm__("__wrap_poll");
int fake_checked_poll(struct pollfd *entry, nfds_t count, int timeout,
                      size_t space) __asm__("__wrap___poll_chk");
int fake_socket(int domain, int type, int protocol) __asm__("__wrap_socket");
int fake_connect(int fd, const struct sockaddr_in *address,
                 socklen_t size) __asm__("__wrap_connect");
int fake_setsockopt(int fd, int level, int name, const int *value,
                    socklen_t size) __asm__("__wrap_setsockopt");
int fake_getsockopt(int fd, int level, int name, void *ret,
                    const socklen_t *size) __asm__("__wrap_getsockopt");
int fake_ioctl(int fd, unsigned long request, int *ret) __asm__("__wrap_ioctl");
ssize_t fake_send(int fd, const void *data, size_t size, int flags) __asm__("__wrap_send");
ssize_t fake_sendmsg(int fd, const struct msghdr *message, int flags) __asm__("__wrap_sendmsg");
ssize_t fake_recv(int fd, void *ret, size_t size, int flags) __asm__("__wrap_recv");
ssize_t fake_checked_recv(int fd, void *ret, size_t size, size_t space,
                          int flags) __asm__("__wrap___recv_chk");

static int fail_with(int error) {
    errno = error;
    return -1;
}

int fake_clock_gettime(clockid_t clock, struct timespec *ret) {
    (void)clock;
    ret->tv_sec = (time_t)(world.now / SECOND);
    ret->tv_nsec = (long)(world.now % SECOND) * 1000000;
    return 0;
}

ssize_t fake_getrandom(uint8_t *ret, size_t size, unsigned flags) {
    (void)flags;
    for (size_t i = 0; i < size; i++)
        ret[i] = (uint8_t)between(0, UINT8_MAX);
    return (ssize_t)size;
}

/* ---- descriptors ---- */

static int open_file(struct file opened) {
    struct file *file = files;

    while (file < files_end && file->kind != FILE_FREE)
        file++;
    must(file < files + FILES_MAX, "the client has more than %d descriptors", FILES_MAX);
    *file = opened;
    files_end = MAX(files_end, file + 1);
    return FIRST_FD + (int)(file - files);
}

static struct file *file_of(int fd) {
    check(fd >= FIRST_FD && fd < FIRST_FD + FILES_MAX && files[fd - FIRST_FD].kind != FILE_FREE);
    return &files[fd - FIRST_FD];
}

int fake_close(int fd) {
    struct file *file;

    if (fd < FIRST_FD)
        return real_close(fd);
    file = file_of(fd);
    if (file->tcp) {
        trace("connection %u is closed", file->tcp->number);
        file->tcp->is_closed = true;
    }
    *file = (struct file){0};
    return 0;
}

unsigned kernel_count_descriptors(void) {
    unsigned count = 0;

    for (const struct file *file = files; file < files_end; file++)
        count += file->kind != FILE_FREE;
    return count;
}

unsigned kernel_count_sockets(void) {
    unsigned count = 0;

    for (const struct file *file = files; file < files_end; file++)
        count += file->kind == FILE_SOCKET;
    return count;
}

/* ---- waiting ---- */

int fake_timerfd_create(int clock, int flags) {
    (void)clock;
    (void)flags;
    return open_file((struct file){.kind = FILE_TIMER, .expires_at = NEVER});
}

int fake_timerfd_settime(int fd, int flags, const struct itimerspec *time, struct itimerspec *ret) {
    const struct timespec at = time->it_value;

    check(flags == TFD_TIMER_ABSTIME && !ret);
    file_of(fd)->expires_at = at.tv_sec == 0 && at.tv_nsec == 0
                                  ? NEVER
                                  : (uint64_t)at.tv_sec * SECOND + (uint64_t)at.tv_nsec / 1000000;
    return 0;
}

int fake_eventfd(unsigned count, int flags) {
    check(count == 0 && (flags & EFD_NONBLOCK));
    return open_file((struct file){.kind = FILE_EVENT, .expires_at = NEVER});
}

int fake_eventfd_read(int fd, const eventfd_t *ret) {
    (void)ret;
    file_of(fd)->expires_at = NEVER;
    return 0;
}

int fake_eventfd_write(int fd, eventfd_t count) {
    check(count > 0);
    file_of(fd)->expires_at = world.now;
    return 0;
}

int fake_epoll_create1(int flags) {
    (void)flags;
    return open_file((struct file){.kind = FILE_EPOLL});
}

int fake_epoll_ctl(int set, int operation, int fd, const struct epoll_event *event) {
    struct file *file = file_of(fd);

    check(file->set == (operation == EPOLL_CTL_ADD ? NULL : file_of(set)));
    file->set = operation == EPOLL_CTL_DEL ? NULL : file_of(set);
    if (file->set)
        file->event = *event;
    return 0;
}

static uint32_t socket_events(const struct tcp *tcp) {
    const struct flow *input = &tcp->flows[TO_CLIENT];
    uint32_t events = 0;

    if (tcp->error)
        return EPOLLIN | EPOLLOUT | EPOLLERR;
    if (!tcp->is_established)
        return 0;
    if (flow_unread(input) > 0 || input->has_ended)
        events |= EPOLLIN;
    if (flow_unacknowledged(&tcp->flows[TO_NODE]) < SEND_BUFFER_SIZE * 2 / 3)
        events |= EPOLLOUT;
    return events;
}

static uint32_t ready_events(const struct file *file, uint32_t wanted) {
    if (file->kind == FILE_SOCKET)
        return socket_events(file->tcp) & (wanted | EPOLLERR);
    if (file->kind == FILE_TIMER || file->kind == FILE_EVENT)
        return file->expires_at <= world.now ? EPOLLIN : 0;
    for (const struct file *member = files; member < files_end; member++)
        if (member->set == file && ready_events(member, member->event.events))
            return EPOLLIN;
    return 0;
}

static uint64_t next_timer(uint64_t until) {
    for (const struct file *file = files; file < files_end; file++)
        if (file->kind == FILE_TIMER && file->expires_at > world.now)
            until = MIN(until, file->expires_at);
    return until;
}

static bool is_ready(struct pollfd *entry) {
    entry->revents = (short)ready_events(file_of(entry->fd), (uint32_t)entry->events);
    return entry->revents != 0;
}

/* Runs the thread or the next event. Returns false once nothing is left to do up to `until`. */
static bool step(uint64_t until) {
    return thread_run(is_ready) || world_step(next_timer(until)) || world.now < until;
}

void kernel_run_until(uint64_t until) {
    while (step(until))
        continue;
}

void kernel_suspend_until(uint64_t until) {
    while (world_step(until))
        continue;
}

bool kernel_wait(int fd, uint64_t until) {
    static uint64_t last_time;
    static unsigned waits;

    waits = last_time == world.now ? waits + 1 : 0;
    last_time = world.now;
    must(waits < WAITS_AT_ONCE_MAX, "the library spins");
    while (!ready_events(file_of(fd), EPOLLIN) && step(until))
        continue;
    return ready_events(file_of(fd), EPOLLIN);
}

/* Of several ready descriptors, reports a random one. */
int fake_epoll_wait(int set, struct epoll_event *ret, int count, int timeout) {
    uint32_t ready = 0;

    check(count == 1);
    if (!kernel_wait(set, timeout < 0 ? NEVER : world.now + (uint64_t)timeout))
        return 0;
    for (const struct file *file = files; file < files_end; file++) {
        uint32_t events = file->set == file_of(set) ? ready_events(file, file->event.events) : 0;

        if (events && between(0, ready++) == 0)
            *ret = (struct epoll_event){.events = events, .data = file->event.data};
    }
    return 1;
}

int fake_poll(struct pollfd *entry, nfds_t count, int timeout) {
    if (timeout < 0) {
        thread_wait(entry, count);
        return 1;
    }
    check(count == 1 && timeout == 0);
    return entry->fd >= FIRST_FD && is_ready(entry); /* this keeps messages off stderr */
}

int fake_checked_poll(struct pollfd *entry, nfds_t count, int timeout, size_t space) {
    (void)space;
    return fake_poll(entry, count, timeout);
}

/* ---- the end of the thread, and of the process ---- */

int fake_pthread_join(pthread_t thread, void **ret) {
    while (!thread_has_ended())
        must(thread_run(is_ready), "the library's thread does not end");
    return real_pthread_join(thread, ret);
}

void kernel_on_failed_exit(void (*check)(void)) {
    check_exit = check;
}

void fake_exit(int status) {
    if (status != EX_TEMPFAIL)
        real_exit(status);
    must(check_exit, "the library ends a program that has a callback");
    check_exit();
    fflush(stdout);
    real_exit(EXIT_SUCCESS);
}

/* ---- sockets ---- */

int fake_socket(int domain, int type, int protocol) {
    (void)type;
    check(domain == AF_INET && protocol == 0);
    return open_file((struct file){.kind = FILE_SOCKET});
}

int fake_connect(int fd, const struct sockaddr_in *address, socklen_t size) {
    unsigned member = ntohs(address->sin_port) - FIRST_PORT;

    check(size >= sizeof *address && member < MEMBERS);
    file_of(fd)->tcp = tcp_connect(member, file_of(fd)->segment_size);
    return fail_with(EINPROGRESS);
}

int fake_setsockopt(int fd, int level, int name, const int *value, socklen_t size) {
    (void)size;
    if (level == IPPROTO_TCP && name == TCP_USER_TIMEOUT)
        tcp_set_timeout(file_of(fd)->tcp, (uint32_t)*value);
    if (level == IPPROTO_TCP && name == TCP_MAXSEG)
        file_of(fd)->segment_size = (size_t)*value;
    return 0;
}

int fake_getsockopt(int fd, int level, int name, void *ret, const socklen_t *size) {
    const struct tcp *tcp = file_of(fd)->tcp;
    const struct tcp_info info = {
        .tcpi_last_data_recv = (uint32_t)(world.now - tcp->flows[TO_CLIENT].arrived_at),
        .tcpi_bytes_acked = tcp->flows[TO_NODE].acknowledged,
    };

    if (level == SOL_SOCKET && name == SO_ERROR) {
        memcpy(ret, &tcp->error, sizeof tcp->error);
        return 0;
    }
    check(level == IPPROTO_TCP && name == TCP_INFO && *size == sizeof info);
    memcpy(ret, &info, sizeof info);
    return 0;
}

int fake_ioctl(int fd, unsigned long request, int *ret) {
    const struct flow *flows = file_of(fd)->tcp->flows;

    check(request == SIOCINQ || request == SIOCOUTQ);
    *ret = (int)(request == SIOCINQ ? flow_unread(&flows[TO_CLIENT])
                                    : flow_unacknowledged(&flows[TO_NODE]));
    return 0;
}

ssize_t fake_send(int fd, const void *data, size_t size, int flags) {
    struct tcp *tcp = file_of(fd)->tcp;
    size_t room = SEND_BUFFER_SIZE - flow_unacknowledged(&tcp->flows[TO_NODE]);

    (void)flags;
    if (tcp->error || room == 0)
        return fail_with(tcp->error ?: EAGAIN);
    tcp_write(&tcp->flows[TO_NODE], data, MIN(size, room));
    return (ssize_t)MIN(size, room);
}

ssize_t fake_sendmsg(int fd, const struct msghdr *message, int flags) {
    _cleanup_(buffer_deinit) struct buffer all = BUFFER_NULL;

    for (size_t i = 0; i < message->msg_iovlen; i++)
        buffer_append(&all, message->msg_iov[i].iov_base, message->msg_iov[i].iov_len);
    return fake_send(fd, all.data, all.size, flags);
}

ssize_t fake_recv(int fd, void *ret, size_t size, int flags) {
    struct tcp *tcp = file_of(fd)->tcp;
    struct flow *flow = &tcp->flows[TO_CLIENT];

    check(flags == 0);
    size = MIN(size, flow_unread(flow));
    if (size == 0)
        return flow->has_ended ? 0 : fail_with(tcp->error ?: EAGAIN);
    memcpy(ret, flow->bytes.data + flow->taken, size);
    flow->taken += size;
    return (ssize_t)size;
}

ssize_t fake_checked_recv(int fd, void *ret, size_t size, size_t space, int flags) {
    check(size <= space);
    return fake_recv(fd, ret, size, flags);
}
