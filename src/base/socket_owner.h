/*
 * socket_owner: asks the kernel which account owns the other end of a TCP connection, as ss(8)
 * does; see sock_diag(7). The kernel knows that only if both ends are in the same network
 * namespace.
 */
#pragma once

#include <sys/socket.h>

enum socket_owner {
    SOCKET_OWNER_TRUSTED, /* root, or the account of this process */
    SOCKET_OWNER_OTHER,
    SOCKET_OWNER_REMOTE,  /* the other end is on another machine, behind address translation */
    SOCKET_OWNER_GONE,    /* the other end has been closed */
    SOCKET_OWNER_UNKNOWN, /* the kernel cannot be asked */
};

/* `fd` is a connected TCP socket. The other end must have been accepted, if `fd` has dialled it.
 * This takes some microseconds, and does not block. */
enum socket_owner socket_owner_of_peer(int fd);
/* Likewise for a connection of any process. Returns the owner of its end at `there`. */
enum socket_owner socket_owner_between(struct sockaddr_storage *here,
                                       struct sockaddr_storage *there);
/* Tests whether the kernel answers such questions. Returns 0 or a negative errno. */
[[nodiscard]] int socket_owner_probe(void);
/* Returns why an owner is not trusted, as a static clause for messages, or NULL if it is. */
const char *socket_owner_objection(enum socket_owner owner);
