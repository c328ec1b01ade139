/* lookup: a query of base/resolver.h as a file descriptor for the client's event loop. */
#pragma once

#include "base/resolver.h"

struct lookup;

/* *ret_fd becomes readable when the lookup has finished. Returns 0 or a negative errno. */
int lookup_new(const char *host, struct lookup **ret, int *ret_fd);
/* Whether the process has forked since it started. It then never finishes in this one. */
bool lookup_is_inherited(const struct lookup *lookup);
/* Only after it has finished. The result belongs to the lookup. */
const struct host_addresses *lookup_result(const struct lookup *lookup);
/* May be called before it has finished. Takes NULL; returns NULL. */
struct lookup *lookup_free(struct lookup *lookup);
