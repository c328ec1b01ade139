#pragma once

/* How much garbage merges tolerate. Each mode tolerates less than the one before it. */
enum merge_mode {
    MERGE_BUSY,  /* writes are arriving, and will turn more of each file into garbage */
    MERGE_QUIET, /* writes have paused */
    MERGE_TIGHT, /* the disk is nearly full */
};
