/* copies: starts an extra machine on a copy of a running machine's disk, as when an administrator
 * tests a clone or an image. The copy runs for a few seconds, and uses the slot after the last
 * machine. */
#pragma once

#include "machine.h"

/* Starts a copy, unless one is running. The original must be up, and reachable by all machines. */
void copies_start(struct machine *original);
/* Starts a copy that runs until it is stopped, and gets all new connections to the original's peer
 * address. The original keeps its open connections. */
void copies_start_at_same_address(struct machine *original);
/* Stops the running copy, if there is one. */
void copies_stop(void);
/* Stops the running copy if it was made from `original`. If the original were not running, a copy
 * would look like a member that has moved. */
void copies_lose(const struct machine *original);
/* Whether a node that starts on this machine's disk needs other members' votes to become leader. */
bool copies_need_others(const struct machine *machine);
unsigned long copies_count(void);
