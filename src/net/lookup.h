/*
 * lookup: queries of base/resolver.h on the node's event loop. Lookups of the same host share their
 * results, and the number of threads is limited.
 */
#pragma once

#include "base/resolver.h"
#include "net/network.h"

struct lookup;

/*
 * Looks the host up and calls done() once, never within this call; the lookup is gone then. Answers
 * with what any look-up of this host under way finds first, or with what one found late, when
 * nobody waited for it any more.
 */
struct lookup *lookup_start(struct network *network, const char *host,
                            void (*done)(void *data, const struct host_addresses *found),
                            void *data);
/* No callback follows. Takes NULL; returns NULL. */
struct lookup *lookup_cancel(struct lookup *lookup);
