/*
 * slow_addresses: the node gives most of its questions little time, so that a dead address does not
 * delay a search or a repair. At the end of a slow line, no answer would ever be in time. So after
 * a question has timed out, the address is asked once more in the background, with a longer
 * timeout. If that brings an answer, the following questions get the longer timeout too. A dead
 * address thus keeps the short one.
 */
#pragma once

#include <stdint.h>

struct links;

/* Returns the timeout for a question to which the node gives `timeout_ms`. */
uint64_t slow_addresses_timeout(const struct links *links, const char *address,
                                uint64_t timeout_ms);
/* Call it when a question with a short timeout has timed out. */
void slow_addresses_examine(struct links *links, const char *address);
/* Call it when the longer timeout was of no use, because the address has become fast or dead. */
void slow_addresses_forget(struct links *links, const char *address);
void slow_addresses_forget_all(struct links *links);
