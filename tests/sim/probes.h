/* Checks that a node's probes pass only where it accepts the requests that they vouch for. */
#pragma once

struct machine;

/* Call it at the end of each turn. It makes requests only if the node's condition has changed. */
void probes_check(struct machine *machine);
