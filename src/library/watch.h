/* watch: a call with many answers, which goes on at another node when one fails: each change comes
 * once, in the order of the revisions. */
#pragma once

#include "library/client.h"

/* Makes the call, which was just made, a watch. */
void watch_begin(struct raftkv_pending *call);
/* Once it has begun: ends when it has been without a node for so long. Without a limit it waits. */
void watch_set_limit(struct raftkv_pending *call, uint32_t milliseconds);
/* Whether its node has reported that it has no leader. */
bool watch_no_leader(const struct raftkv_pending *call);
