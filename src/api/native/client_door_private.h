/* The door from the inside, for client_door.c and its test. */
#pragma once

#include "api/native/client_door.h"
#include "api/native/client_session.h"
#include "net/listen.h"

struct client_door {
    struct client_sessions sessions;
    struct listener listener;
    unsigned max_connections;
    size_t connections; /* those that are being closed included, those turned away not */
    size_t turned_away;
    uint64_t accepted_ever, turned_away_ever;
    uint64_t turned_away_logged; /* when, on the loop's clock; 0: never */
    bool closing;                /* when the last session is gone, so is the network */
    struct turn_task last_look; /* for connections that the kernel has, before it stops listening */
    unsigned last_looks;        /* since one came in */
    unsigned last_accepted;     /* while it closes */
    void (*closed)(void *data);
    void *closed_data;
};
