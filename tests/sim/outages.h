/*
 * outages: in an eighth of the seeds, nodes run with Repair=yes, and the storage of some or all
 * machines fails for a while. Only the page cache can be read meanwhile. No file is damaged.
 */
#pragma once

#include <stdint.h>

/* Call it after the machines are set up, and before the first one starts. */
void outages_start(uint64_t seed);
bool outages_are_active(void);
void outages_stop(void);
/* Whether an outage is in progress, or a member still considers its files damaged or is in
 * repair. */
bool outages_linger(void);
/* Sets Repair=no, because the remaining checks of a seed do not expect repairs. */
void outages_finish(void);
/* Causes one more outage, on the leader. The cluster must be idle, so that neither a merge nor a
 * repair replaces the files. */
void outages_strike_leader(void);
