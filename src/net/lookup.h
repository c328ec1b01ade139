/*
 * lookup: resolves host names with base/resolver.h, and delivers the results on the node's event
 * loop. Lookups of the same host share their results, and the number of threads is limited.
 */
#pragma once

#include "base/resolver.h"
#include "net/network.h"

struct lookup;

/* Resolves `host`, and calls done() once, but never from within this function. The lookup is then
 * freed. The result comes from the first query for this host that succeeds. It may also come from a
 * recent query that finished after its own lookups were cancelled. */
struct lookup *lookup_start(struct network *network, const char *host,
                            void (*done)(void *data, const struct host_addresses *found),
                            void *data);
/* Like lookup_start(), but finds the name of a numeric address. */
struct lookup *lookup_start_reverse(struct network *network, const char *address,
                                    void (*done)(void *data, const struct host_addresses *found),
                                    void *data);
/* Cancels a lookup, so that done() is not called. Accepts NULL, and returns NULL. */
struct lookup *lookup_cancel(struct lookup *lookup);
