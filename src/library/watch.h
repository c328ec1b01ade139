/* watch: a call with many responses, which resumes at another node when one fails. Each change is
 * delivered once, in revision order. */
#pragma once

#include "library/client.h"

/* Turns a newly created call into a watch. */
void watch_begin(struct raftkv_pending *call);
/* Makes a started watch fail after this long without a node. By default it waits indefinitely. */
void watch_set_limit(struct raftkv_pending *call, uint32_t milliseconds);
/* Whether its node has reported that it has no leader. */
bool watch_no_leader(const struct raftkv_pending *call);
