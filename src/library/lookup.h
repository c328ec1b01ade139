/* lookup: a query of base/resolver.h as a file descriptor for the client's event loop. */
#pragma once

#include <netdb.h>

struct lookup;

/* `fd` is readable when the look-up has ended. Returns 0 or a negative errno. */
int lookup_new(const char *host, const char *port, struct lookup **ret, int *ret_fd);
/* After its end: 0 and the addresses, which live as long as the lookup, or an error of
 * getaddrinfo(3). */
int lookup_result(const struct lookup *lookup, const struct addrinfo **ret);
/* At any time. Takes NULL; returns NULL. */
struct lookup *lookup_free(struct lookup *lookup);
