#include "base/socket_owner.h"

#include <errno.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/socket_address.h"

enum { OVERFLOW_UID = 65534 }; /* see "Unmapped user and group IDs" in user_namespaces(7) */

static void put_address(struct sockaddr_storage *address, __be32 host[static 4], __be16 *port) {
    if (address->ss_family == AF_INET6)
        memcpy(host, &((struct sockaddr_in6 *)address)->sin6_addr, sizeof(struct in6_addr));
    else
        memcpy(host, &((struct sockaddr_in *)address)->sin_addr, sizeof(struct in_addr));
    memcpy(port, port_of(address), sizeof *port);
}

/* Looks up the socket that is bound to `own` and connected to `peer`. If there is none, the kernel
 * describes a socket that listens at `own` instead. Returns 0 or a negative errno. */
static int look_up(struct sockaddr_storage *own, struct sockaddr_storage *peer,
                   struct inet_diag_msg *ret) {
    _cleanup_close_ int fd = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
    struct {
        struct nlmsghdr header;
        struct inet_diag_req_v2 body;
    } request = {
        .header = {.nlmsg_len = sizeof request,
                   .nlmsg_type = SOCK_DIAG_BY_FAMILY,
                   .nlmsg_flags = NLM_F_REQUEST},
        .body = {.sdiag_family = (__u8)own->ss_family,
                 .sdiag_protocol = IPPROTO_TCP,
                 .idiag_states = ~0U,
                 .id.idiag_cookie = {INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE}},
    };
    struct {
        struct nlmsghdr header;
        union {
            struct nlmsgerr error;
            struct inet_diag_msg socket;
        };
    } reply = {0}; /* the attributes that follow are cut off */
    ssize_t size;

    put_address(own, request.body.id.idiag_src, &request.body.id.idiag_sport);
    put_address(peer, request.body.id.idiag_dst, &request.body.id.idiag_dport);
    /* The kernel queues its reply before send() returns. Only a process with CAP_NET_ADMIN could
     * send another message to this socket. */
    if (fd < 0 || send(fd, &request, sizeof request, 0) < 0)
        return -errno;
    size = recv(fd, &reply, sizeof reply, MSG_DONTWAIT);
    if (size < 0)
        return -errno;
    if (reply.header.nlmsg_type == NLMSG_ERROR && reply.error.error < 0)
        return reply.error.error;
    if (reply.header.nlmsg_type != SOCK_DIAG_BY_FAMILY || (size_t)size < sizeof reply)
        return -EPROTO;
    *ret = reply.socket;
    return 0;
}

int socket_owner_probe(void) {
    _cleanup_close_ int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    struct sockaddr_storage own = {.ss_family = AF_INET}, peer = own;
    struct inet_diag_msg found;

    ((struct sockaddr_in *)&own)->sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    if (fd < 0 || bind(fd, (struct sockaddr *)&own, sizeof own) < 0 || listen(fd, 0) < 0 ||
        getsockname(fd, (struct sockaddr *)&own, &(socklen_t){sizeof own}) < 0)
        return -errno;
    return look_up(&own, &peer, &found);
}

/* Whether this user namespace has an ID for every account, as the initial one does. */
static bool maps_all_accounts(void) {
    _cleanup_fclose_ FILE *map = fopen("/proc/self/uid_map", "re");
    char count[16];

    if (!map)
        return errno == ENOENT && access("/proc/self", F_OK) == 0; /* no user namespaces */
    return fscanf(map, "%*s %*s %15s", count) == 1 && strcmp(count, "4294967295") == 0;
}

static bool is_trusted(uid_t owner) {
    return owner == 0 || (owner == geteuid() && (owner != OVERFLOW_UID || maps_all_accounts()));
}

enum socket_owner socket_owner_between(struct sockaddr_storage *here,
                                       struct sockaddr_storage *there) {
    struct inet_diag_msg found = {0};
    int r = look_up(there, here, &found);

    /* A kernel without the module tcp_diag answers as if the socket did not exist. */
    if (r == -ENOENT && socket_owner_probe() == 0)
        return socket_address_is_loopback(there) ? SOCKET_OWNER_GONE : SOCKET_OWNER_REMOTE;
    if (r < 0)
        return SOCKET_OWNER_UNKNOWN;
    /* A socket that its process has closed has no inode, and is reported as root's. What it has
     * sent can still be read here. */
    if (found.idiag_inode == 0 || found.idiag_state == TCP_LISTEN)
        return SOCKET_OWNER_GONE;
    return is_trusted(found.idiag_uid) ? SOCKET_OWNER_TRUSTED : SOCKET_OWNER_OTHER;
}

enum socket_owner socket_owner_of_peer(int fd) {
    struct sockaddr_storage here = {0}, there = {0};

    if (getsockname(fd, (struct sockaddr *)&here, &(socklen_t){sizeof here}) < 0 ||
        getpeername(fd, (struct sockaddr *)&there, &(socklen_t){sizeof there}) < 0)
        return SOCKET_OWNER_GONE;
    return socket_owner_between(&here, &there);
}

const char *socket_owner_objection(enum socket_owner owner) {
    static const char *const objections[] = {
        [SOCKET_OWNER_TRUSTED] = NULL,
        [SOCKET_OWNER_OTHER] = "the connection belongs to another account",
        [SOCKET_OWNER_REMOTE] = "the connection comes from another machine",
        [SOCKET_OWNER_GONE] = "the connection was closed before its owner was known",
        [SOCKET_OWNER_UNKNOWN] =
            ("the kernel does not tell who owns the connection (the node needs "
             "AF_NETLINK and the module tcp_diag)"),
    };

    return objections[owner];
}
