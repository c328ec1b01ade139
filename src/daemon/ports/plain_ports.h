/*
 * plain_ports: checks the settings against the rule for ports without TLS. Unless AllowPlain=yes is
 * set, such a port listens only on loopback. An http:// address of the etcd port is exempt.
 * net/secure.h has the rule for the connections.
 */
#pragma once

#include "daemon/ports/certificates.h"

/* Fails with ERROR_INVALID_ARGUMENT if the client, peer or etcd port would break the rule. It looks
 * up host names, which blocks. An address that cannot be resolved passes, and fails at the bind. */
[[nodiscard]] int plain_ports_check(const struct certificates *certificates,
                                    const struct options *options, struct failure *failure);
/* Fails with ERROR_UNAVAILABLE if a port has to know the owners of its connections, and the kernel
 * does not tell them. The node would start, but serve neither root nor its peers. */
[[nodiscard]] int plain_ports_check_kernel(const struct certificates *certificates,
                                           const struct options *options, struct failure *failure);
/* Whether the rule applies at this listen address of a port. */
bool plain_ports_guards(const struct secure_rules *rules, const char *url);
