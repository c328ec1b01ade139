/*
 * In etcd, a listen URL with 0.0.0.0 accepts IPv6 too. In raftkv, such a URL accepts IPv6 only if
 * the node advertises that port at an address that IPv4 cannot reach. A node that works over IPv4
 * may rely on a firewall that covers only IPv4, so it must not become reachable in another way.
 */
#pragma once

#include "etcd_command/translation.h"

/* Applies the rule above to the listen addresses of a finished translation, and adds a log message
 * about the decision. May block while it resolves the advertised host names. */
void wildcards_extend(struct settings *settings, struct translation *translation);
