/*
 * lost_writes: what a failed sync can do to a file, as ext4 does in Linux 6.12. The blocks that the
 * sync was to write stay readable, and later syncs succeed. But after a power failure they hold
 * zeros, whatever was written to them meanwhile. Only truncating or replacing the file helps.
 */
#pragma once

#include <sys/types.h>

#include "system_calls.h"

/* The blocks of the failed sync. This struct is in memory shared by the process whose sync fails
 * and the process that follows it. */
struct lost_blocks {
    char path[256]; /* empty: no sync of a file has failed */
    off_t from, to;
};

/* Starts recording. Call it in the process whose sync will fail, before its first system call on a
 * file. */
void lost_writes_record(struct lost_blocks *blocks);
/* Notes a system call, and whether it fails. Does nothing in another process. */
void lost_writes_note(const struct system_call *call, bool fails);

/* Call it in the process that follows the failed sync, before any file is opened. Sets
 * system_call_hook. */
void lost_writes_resume(const struct lost_blocks *blocks);
/* Simulates the power failure, which zeroes the lost blocks. No file may be in use. */
void lost_writes_cut_power(void);
