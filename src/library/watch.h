/* watch: a call with many answers, which goes on at another node when one fails: each change comes
 * once, in the order of the revisions. */
#pragma once

#include "library/client.h"

/* Makes the call, which was just made, a watch. */
void watch_begin(struct raftkv_pending *call);
/* Once it has begun: ends when it has been without a node for so long. Without a limit it waits. */
void watch_set_limit(struct raftkv_pending *call, uint32_t milliseconds);
/* Has the node end it, too, before the call is freed. */
void watch_end(struct raftkv_pending *call);
/* Takes NULL; returns NULL. */
struct watch *watch_free(struct watch *watch);
/* Everything up to this revision has come; 0: that is not known, or it is no watch (NULL). */
uint64_t watch_revision(const struct watch *watch);
/* Takes the response when it returns true. False: the watch ends with this error. */
bool watch_answered(struct raftkv_pending *call, Raftkv__V1__Response *response);
/* An endpoint was of no use for it. True: one has the changes no more, the others did not help, and
 * so it has failed. */
bool watch_missed(struct raftkv_pending *call);
/* Before it is sent again: from the first change on that has not come. */
void watch_resume(struct raftkv_pending *call);
