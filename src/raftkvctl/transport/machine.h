/* machine: the name, addresses and free ports of this machine. It opens no connection. */
#pragma once

#include "base/error.h"

/* The host name, malloc'd. */
char *machine_name(void);

/*
 * Chooses the IP address at which other machines probably reach this machine. The first choice is
 * the address that the host name resolves to. Next comes the address of the interface with the
 * default route, and then that of the only interface. Returns 0, or ERROR_INVALID_ARGUMENT if there
 * is no address or the choice is ambiguous.
 */
[[nodiscard]] int machine_default_address(char **ret, struct failure *failure);
/* Returns the local address (malloc'd) that a connection to `endpoint` (HOST:PORT) would use, or
 * NULL if there is no route. */
char *machine_address_towards(const char *endpoint);

enum host_place {
    HOST_ELSEWHERE, /* the host is another machine, or is unknown */
    HOST_LOOPBACK,  /* the host has only loopback addresses */
    HOST_HERE,      /* the host has a non-loopback address of this machine */
};

/* Resolves a host name or IP address, and compares it with the addresses of this machine. */
enum host_place machine_locate(const char *host);
/* Whether the host in this HOST:PORT is another machine, or cannot be resolved. */
bool machine_lacks_address(const char *address);
/* Whether a socket is already listening on HOST:PORT. */
bool machine_port_is_taken(const char *address);
/* Listens on `address` (HOST:PORT) until a machine begins a TLS handshake there, and returns that
 * machine's IP address in a malloc'd string. Returns NULL after `milliseconds`, or if it cannot
 * listen, for example because the port is in use. */
char *machine_await_caller(const char *address, unsigned milliseconds);
