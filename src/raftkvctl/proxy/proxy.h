/*
 * proxy: gives the programs of this machine a plain endpoint with etcd's API, and relays their
 * connections to a member. It never interprets or repeats a request, and never chooses a member.
 * May use certificates, core, transport, process, output and the library.
 *
 * 1. A client of libraftkv asks its node twice a second to confirm the leader, and ten times while
 *    programs are active. The library thus notices a node that has failed, moves to another, and
 *    learns the members, as for any program.
 * 2. Each connection of a program gets a connection of its own to that node (relay.h).
 * 3. When the library has moved, the proxy closes the connections to the old node. The programs
 * then reconnect, and resume their watches and leases themselves.
 */
#pragma once

#include "raftkvctl/core/invocation.h"
#include "raftkvctl/proxy/endpoint.h"

struct proxy;

struct proxy_options {
    struct raftkv_client *client;
    const struct login *login; /* of `client` */
    const struct proxy_endpoint *endpoint;
    size_t connections_max; /* further connections wait in the kernel's queue */
    uint32_t timeout_ms;    /* a new connection is closed if no member accepts it in this time */
    bool logs_members;      /* log each member that it starts to use */
};

/* What the options point to must outlive the proxy. Returns NULL and sets errno after a failure. */
struct proxy *proxy_new(const struct proxy_options *options);
/* Closes all connections. Takes NULL. */
void proxy_free(struct proxy *proxy);

/* Does the work that is due. With `waits`, it first waits for some, or for a signal. Returns the
 * time of loop_now() at which to call it again, unless proxy_descriptor() becomes readable before.
 */
uint64_t proxy_turn(struct proxy *proxy, bool waits);
int proxy_descriptor(const struct proxy *proxy);
/* Returns NULL if the member in use has accepted the proxy, or else the reason why not. */
const struct failure *proxy_trouble(const struct proxy *proxy);

/* ---- command.c ---- */

[[nodiscard]] int run_proxy(struct invocation *invocation, const struct arguments *arguments);
