/*
 * watchers: clients that watch keys. Each has one connection to any node, with a few watches. When
 * a watch ends, the client resumes it on the same node or another one. Now and then a client stops
 * reading for a while.
 */
#pragma once

#include "machine.h"
#include "requests.h"

void watchers_start(const struct requests_options *options);
/* From now on, the clients only read events, and leave nodes that are no longer members. */
void watchers_stop(void);
/* Whether all watches have received all committed changes. */
bool watchers_complete(void);
/* Closes the connections to a machine that has crashed. */
void watchers_lose(struct machine *machine);

struct watchers_figures {
    uint64_t watches, changes;
};
const struct watchers_figures *watchers_figures(void);
