/* Checks that a node's health probes pass only while the node accepts the requests that each probe
 * stands for. */
#pragma once

struct machine;

/* Call it at the end of each turn. It makes requests only if the node's condition has changed. */
void probes_check(struct machine *machine);
