/* lookup: resolves a host name in the background (base/resolver.h). A file descriptor tells the
 * client's event loop when the result is ready. */
#pragma once

#include "base/resolver.h"

struct lookup;

/* Starts to resolve a host name. *ret_fd becomes readable when the lookup has finished. Returns 0
 * or a negative errno. */
[[nodiscard]] int lookup_new(const char *host, struct lookup **ret, int *ret_fd);
/* Whether the lookup was started before a fork. It never finishes in the child process. */
bool lookup_is_inherited(const struct lookup *lookup);
/* Returns the addresses, which belong to the lookup. The lookup must have finished. */
const struct host_addresses *lookup_result(const struct lookup *lookup);
/* Frees the lookup, even if it has not finished. Takes NULL; returns NULL. */
struct lookup *lookup_free(struct lookup *lookup);
