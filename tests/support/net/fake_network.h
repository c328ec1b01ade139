/*
 * fake_network: machines, proxies and a name server in simulated time, on which the real code of
 * src/net/peer and src/net/lookup.c runs. It takes the place of connections, connectors, listeners,
 * deadlines, the resolver and libuv, so a program that links it cannot use the real ones.
 *
 * It has no TLS, and a name has one address. Times are in milliseconds.
 */
#pragma once

#include "net/listen.h"

enum {
    FAKE_MACHINES = 2,
    FAKE_STEP_MS = 50,
    FAKE_SYN_TIMEOUT_MS = 127000, /* Linux's default */
};

/* Machine N has the address "10.0.0.N", and the name "machineN". */
struct fake_machine {
    uv_loop_t loop; /* for links_open() */
    bool is_paused; /* the process is paused, but its kernel still works */

    /* Private. */
    struct network *network;
    struct listener *listener;
    unsigned queued;    /* connections in the listen backlog, closed ones included */
    uint64_t off_since; /* 0: it has power */
};

enum fake_proxies {
    PROXIES_NONE,
    PROXIES_LOCAL,   /* on each machine, in front of its port */
    PROXIES_CENTRAL, /* on a machine of their own */
};

enum fake_dns { DNS_WORKS, DNS_NAME_DELETED, DNS_TIMES_OUT };

struct fake_network {
    uint64_t now;
    struct fake_machine machines[FAKE_MACHINES];
    unsigned backlog;
    bool has_arp; /* a connection to a machine without power fails after 3 s */
    enum fake_dns dns;
    uint64_t dns_timeout;
    uint64_t round_trip;
    size_t breaks_after; /* the bytes that a connection delivers in one direction; 0: no limit */
    size_t delivered;    /* bytes, on all connections */
    enum fake_proxies proxies;
    uint64_t proxy_connect_timeout;
    uint64_t proxy_keepalive; /* the time until a proxy notices a machine without power; 0: never */
};

extern struct fake_network fake_network;

/* Resets `fake_network`. The seed decides the results of uv_random(). */
void fake_network_start(uint64_t seed);
/* Call it after links_close() on all machines. */
void fake_network_stop(void);
void fake_network_step(void);

/* Cuts the machine's power, so that it sends nothing more. Call links_close() next. */
void fake_network_power_off(struct fake_machine *machine);
void fake_network_restart_proxies(void);
bool fake_network_backlog_is_full(const struct fake_machine *machine);
