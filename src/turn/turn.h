/*
 * turn: the program raftkv-turn, which lets the members of a cluster restart and reboot one at a
 * time. It talks only to its machine's node, over D-Bus, and so needs no certificate. It leaves the
 * check and the restart of a unit to raftkv-try-restart. May use client's transports, and proto.
 *
 * The turn is the key TURN_KEY. It has a lease, so that it ends with its holder. Only a reboot that
 * is under way keeps it without one, as "NAME MACHINE-ID BOOT-ID reboot".
 */
#pragma once

#include "raftkvctl/transport/transport.h"
#include "turn/decision.h"

struct turn {
    const char *unit;
    char *node;                  /* NULL until it is found on the bus */
    struct transport *transport; /* NULL after a failure */
    char *value;                 /* of the key, from the first attempt to take it */
    uint64_t lease;              /* 0: none */
    uint64_t taken_at;           /* transport_now(); 0: it is not held */
    bool may_be_permanent;
    char problems[400]; /* of the cluster, or why the turn was not taken; only for messages */
};

struct cluster_facts turn_look(struct turn *turn);
/* Returns whether the turn was free, and is now held. */
bool turn_take(struct turn *turn, bool reboots);
/* Renews the turn. Returns whether it is still held. */
bool turn_keep(struct turn *turn);
/* Detaches the turn from its lease, so that it lasts while the machine is down. */
bool turn_make_permanent(struct turn *turn);
/* Returns false if the turn may be left behind for good. */
bool turn_release(struct turn *turn);
/* Ends a turn that this machine took before its last boot. Returns false if one may be left. */
bool turn_release_leftover(struct turn *turn);

/* Frees the memory, but leaves the turn as it is. */
void turn_deinit(struct turn *turn);
