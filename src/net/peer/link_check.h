/*
 * link_check: the pings and probes by which liveness.h finds out that an outgoing link is dead.
 *
 * A dead link is dialled again about 4 s after the last receipt. A link from a member is closed
 * when it has been silent for PING_OVERDUE_MS, and a dial to that member is rejected or reaches no
 * machine. Once the links to and from the member are closed, a later incarnation of the member is
 * admitted, at any address. When a new incarnation is admitted, the link to the earlier one is
 * replaced at once.
 *
 * A probe times out after HELLO_TIMEOUT_MS. If the member stays silent, the sender also probes it
 * without a timeout. This long probe matters in three cases:
 *
 * - A proxy that is still trying to reach a machine looks like a paused member. So a member that
 *   has moved away from such a proxy is refused until the proxy gives up and closes the long
 *   probe's connection.
 * - A paused member's machine ignores new connections once its listen backlog is full. So while the
 *   long probe's connection is open, a dial that reaches no machine closes no link.
 * - A name that does not resolve in time says nothing about the member. The long probe then goes to
 *   the IP address at which the member was last reached. If nothing reacts there, TCP gives up
 *   after about two minutes.
 *
 * A long probe that is waiting is never replaced by a new one. Through a proxy, a new connection
 * fails in the same way whether the machine is lost or its listen backlog is full. A new probe
 * would thus take a paused member for lost, and a copy of that member would be admitted. Only the
 * proxy can notice that the machine has gone from an open connection.
 */
#pragma once

#include "net/peer/dial.h"
#include "net/peer/liveness.h"

struct link_out;

struct link_check {
    struct liveness liveness; /* while the link is up */
    uint64_t pinged_at;
    struct dial *probe;
    /* A probe without a timeout. It needs none because a proxy may take minutes to find that a
     * machine is gone and to reject the probe, and a paused member keeps the probe waiting for the
     * whole pause. Meanwhile, short probes quickly notice if the machine returns. */
    struct dial *long_probe;
    struct sockaddr_storage reached; /* the member's address at its last welcome, or all zeros */
};

/* Returns the options for a dial that only asks who is at the link's address. The caller adds the
 * callbacks. */
struct dial_options link_check_probe_options(struct link_out *link);

/* Restarts the check of a link that has proved alive. Call it after a welcome or a receipt. */
void link_check_restart(struct link_out *link);
/* Sends the ping or probe that is due, and returns false if the link is dead. Call it several times
 * a second while the link is up. */
bool link_check_advance(struct link_out *link);
/* Whether the link is idle: its last message was sent at least a short time before the last receipt
 * arrived. */
bool link_check_is_idle(const struct link_out *link);
/* Stops checking a link that is no longer up. */
void link_check_stop(struct link_out *link);
/* Checks whether a silent incoming link from the member is dead. Call it after a dial has
 * failed. */
void link_check_incoming(struct link_out *link);
void link_check_deinit(struct link_out *link);
