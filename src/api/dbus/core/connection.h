/*
 * core: admits, authorizes and answers D-Bus calls, and keeps the state of each sender. It does not
 * know which interfaces are served. May use base, proto, service, dbus_mapping and sd-bus.
 */
#pragma once

#include <systemd/sd-bus.h>

#include "base/limits.h"
#include "api/dbus/core/objects.h"
#include "api/dbus/core/sender.h"
#include "api/dbus/core/shares.h"
#include "service/service.h"

struct bus {
    sd_bus *connection;
    char *option;           /* which bus, as it was asked for */
    char *name;             /* the bus name of the node */
    bool ready;             /* the name is the node's */
    bool has_polkit;        /* it is the system bus */
    struct failure refused; /* why it can't be; with a code when it can't */
    struct service *service;
    struct senders senders;
    struct shares shares;
    struct polkit polkit;
    struct survey survey;
    struct backlog backlog;
    size_t waiting; /* calls whose callers have to read other answers first */
    uint64_t calls_ever, watches_ever;
    uint64_t received, sent; /* bytes of their arguments and results, as the service has them */
    struct objects objects;
    struct exported_method *exported; /* a list; see mapped_methods_export() */
};
