/* The door from the inside, for client_door.c and its test. */
#pragma once

#include "api/native/client_door.h"
#include "api/native/client_session.h"

struct client_door {
    struct client_sessions sessions;
    void (*closed)(void *data);
    void *closed_data;
};
