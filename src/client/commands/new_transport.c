#include "client/commands/new_transport.h"

#include "client/dbus/bus.h"

struct transport *new_transport(const struct arguments *arguments) {
    uint64_t deadline = transport_now() + arguments->timeout_ms;
    struct transport *transport;

    if (arguments->bus)
        transport = transport_bus_new(arguments->bus, arguments->node, deadline);
    else
        transport = transport_tcp_new((const char *const *)arguments->endpoints,
                                      arguments->endpoints_count, deadline);
    transport->login = &arguments->login;
    return transport;
}
