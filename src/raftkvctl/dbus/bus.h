/*
 * dbus: the transport over D-Bus, which turns requests into method calls and replies into
 * responses. It knows nothing of commands or output formats. May use transport, proto/dbus
 * and sd-bus.
 */
#pragma once

#include "raftkvctl/transport/follow.h"
#include "raftkvctl/transport/transport.h"

/*
 * Creates a transport that calls org.raftkv1.<node> on "system", "session" or a D-Bus address. It
 * connects at the first call.
 */
struct transport *transport_bus_new(const char *address, const char *node, uint64_t deadline);

/* Follows the changes of keys over D-Bus, at the node that follow->route names. The results are
 * those of follow_over_tcp(). */
[[nodiscard]] int follow_over_bus(struct follow *follow, struct failure *failure);

enum { BUS_PROBE_MS = 250 }; /* as long as a client waits before it dials a second endpoint */

enum bus_presence { BUS_ABSENT, BUS_SILENT, BUS_LEADERLESS, BUS_READY };
/* Finds out whether a node is on the bus, answers, and has a leader. This takes one call, which
 * needs no permission and involves no other member. */
enum bus_presence bus_probe(const char *address, const char *node, uint32_t timeout_ms);
