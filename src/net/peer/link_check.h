/* link_check: the pings and probes by which liveness.h finds out that an outgoing link is dead. */
#pragma once

#include "net/peer/dial.h"
#include "net/peer/liveness.h"

struct link_out;

struct link_check {
    struct liveness liveness; /* while the link is up */
    struct dial *probe;
    /* A proxy may need minutes to find that a machine is gone, and reject a connection. This probe
     * waits for that, while the short ones notice soon if the machine returns. */
    struct dial *long_probe;
};

/* For a dial that only asks who is at the link's address. The caller adds the callbacks. */
struct dial_options link_check_probe_options(struct link_out *link);

/* After a welcome or a receipt. */
void link_check_restart(struct link_out *link);
/* For a link that is up, several times a second. Returns false if it is dead. */
bool link_check_advance(struct link_out *link);
/* Whether nothing was sent since a little before the last receipt. */
bool link_check_is_idle(const struct link_out *link);
/* The link is no longer up. */
void link_check_stop(struct link_out *link);
/* A dial has failed. Finds out whether a silent link from the member is dead. */
void link_check_incoming(struct link_out *link);
void link_check_deinit(struct link_out *link);
