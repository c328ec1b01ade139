/* listen: the listening sockets of a port, at a list of addresses given as HOST:PORT, each perhaps
 * after http:// or https://. */
#pragma once

#include <stdbool.h>
#include <uv.h>

#include "base/error.h"
#include "base/limits.h"
#include "base/resolver.h"
#include "net/network.h"

enum { LISTEN_SOCKETS_MAX = LISTEN_ADDRESSES_MAX * HOST_ADDRESSES_MAX };
/* The default of net.core.somaxconn. To clients beyond it, a busy node looks like a dead one. */
enum { LISTEN_BACKLOG = 4096 };

/* Bound, and listening: one for each address. */
struct listen_sockets {
    size_t count;
    bool held; /* connections wait in the kernel's queue until listener_start() */
    bool is_trial; /* of listen_check() */
    int fds[LISTEN_SOCKETS_MAX];
    struct schemes schemes[LISTEN_SOCKETS_MAX];
};

struct listener {
    uv_tcp_t sockets[LISTEN_SOCKETS_MAX];
    struct schemes schemes[LISTEN_SOCKETS_MAX];
    size_t count;
    struct network *network;
    void (*incoming)(struct listener *listener); /* a connection waits for listener_accept() */
    uv_stream_t *waiting;                        /* where, within incoming() */
    unsigned port;      /* of the first socket */
    bool only_loopback; /* no other machine reaches any of the sockets */
    bool exposes_http;  /* they reach one that was given with http:// */
    bool open;
};

/*
 * Resolves up to LISTEN_ADDRESSES_MAX addresses (blocking: for the time before the loop runs), and
 * listens at all results that this machine has. Those with the same scheme may overlap. Returns 0, or
 * ERROR_INVALID_ARGUMENT or ERROR_UNAVAILABLE with a failure that names the address and the reason;
 * no socket is open then.
 */
int listen_bind(const char *addresses, struct listen_sockets *ret, struct failure *failure);
/* Fails as listen_bind() would for all these lists together, but takes no connection, and leaves no
 * socket open. Empty lists are skipped. */
int listen_check(const char *const *lists, size_t count, struct failure *failure);
/* Binds one TCP socket as listen_bind() does, but does not listen. Returns 0 or a negative errno. */
int listen_bind_socket(int fd, const struct sockaddr_storage *address);
/* Takes connections from the sockets of listen_bind(), which it takes over. */
void listener_open(struct listener *listener, struct network *network,
                   const struct listen_sockets *sockets,
                   void (*incoming)(struct listener *listener));
/* Begins to take connections from sockets that are held. */
void listener_start(struct listener *listener);
/* Accepts what waits, within incoming(). Returns 0 or a negative errno. */
int listener_accept(struct listener *listener, uv_tcp_t *to);
/*
 * Has the kernel begin no more connections; those that it has already still come in, within the
 * next poll of the loop. To close a listener at once resets them, and whoever has sent something
 * does not know what became of it.
 */
void listener_shut(struct listener *listener);
/* Does nothing when it is closed already. */
void listener_close(struct listener *listener);
