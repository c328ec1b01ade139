/*
 * network: links between the machines as src/net/peer/links.c keeps them: one connection for each
 * direction, begun with a hello; two streams in it, each in order, of frames as src/net/frame.c
 * writes and checks them. A connection that breaks takes with it what is under way. A blocked
 * direction delays what is sent, as TCP's repetition does, until the connection breaks.
 */
#pragma once

#include "machine.h"

struct network_options {
    uint64_t delay_low, delay_high; /* microseconds, one way */
    uint64_t break_one_in;          /* messages; 0: never by itself */
    /* The machine whose kernel takes whole bulk messages, as on a path that has just become narrow.
     * Nothing overtakes them, and they arrive in parts. 0: none. */
    unsigned large_window_of;
    bool has_proxies; /* which may lose connections, so links are checked by net/peer/liveness.c */
};
extern struct network_options network_options;

void network_attach(struct host *host);
/* The machine has died: its connections end. */
void network_drop(struct machine *machine);
/* The machine's node is closed: the other side of every connection learns of it sooner or later,
 * and what waits for answers hears that there is none. */
void network_fail_askings(struct machine *machine);

bool network_blocked(unsigned from, unsigned to);
void network_block(unsigned from, unsigned to, bool blocked);
void network_heal(void);
/* One direction gets a bandwidth in bytes per second, and a further delay in microseconds. As in
 * src/net/peer, urgent messages wait only for a short piece of a bulk one. Bandwidth 0 ends both. */
void network_narrow(unsigned from, unsigned to, uint64_t bandwidth, uint64_t distance);
/* One direction suddenly gets this bandwidth: nothing overtakes, and bulk messages arrive in parts.
 * 0 ends that, also for the messages in flight. */
void network_trickle(unsigned from, unsigned to, uint64_t bandwidth);
void network_widen_all(void);
/* Bytes of the messages that were sent in one direction. */
uint64_t network_sent(unsigned from, unsigned to);
/* Breaks all connections between two machines. */
void network_break(unsigned a, unsigned b);
/* Breaks only those that `from` has opened. */
void network_break_one_way(unsigned from, unsigned to);
/* The connections that `from` has opened stay open, but carry nothing, not even their end. */
void network_lose(unsigned from, unsigned to);
/* Whether the machine, which may be NULL, has a link on which messages reach that member. */
bool network_delivers(const struct machine *from, uint64_t member_id);
struct network_figures {
    uint64_t messages, damaged, announcements;
};
const struct network_figures *network_figures(void);
