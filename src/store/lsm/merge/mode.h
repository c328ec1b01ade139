#pragma once

/* How much garbage is tolerated; less with each. */
enum merge_mode {
    MERGE_BUSY,  /* writes are arriving, and will turn more of each file into garbage */
    MERGE_QUIET, /* writes have paused */
    MERGE_TIGHT, /* the disk is nearly full */
};
