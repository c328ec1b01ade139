#pragma once

/* How much work merges put off. Each mode tolerates less garbage, or fewer files, than the one
 * before it. */
enum merge_mode {
    MERGE_BUSY,   /* writes are arriving so fast that any further merge would delay them */
    MERGE_STEADY, /* writes are arriving, and will turn more of each file into garbage */
    MERGE_QUIET,  /* writes have paused */
    MERGE_TIGHT,  /* the disk is nearly full */
};
