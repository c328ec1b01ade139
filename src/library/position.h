/* position: how far a watch has come, so that each change comes once, whatever a further connection
 * brings again. */
#pragma once

#include "proto/unpack.h"

struct position {
    uint64_t next;   /* everything before this revision has come; 0: not known yet */
    uint64_t partly; /* a revision of which some changes have come, ... */
    size_t taken;    /* ... so many */
    size_t seen;     /* of these, so many came again over this connection */
};

/* Before the watch is sent again: from position->next on, if that is known. */
void position_resume(struct position *position);
/* Notes the changes of an answer. Returns how many at its beginning had come before. */
size_t position_take(struct position *position, const Raftkv__V1__WatchResponse *answer);
/* With the error that ends it a node may say from where on to go on: of revisions that the watch
 * does not want there may be more behind what has come. */
void position_skip(struct position *position, uint64_t resume_revision);
