/*
 * lost_writes: what a failed sync can do to a file, as ext4 does in Linux 6.12. The blocks that the
 * sync was to write stay readable, and later syncs succeed. But after a power failure they hold
 * zeros, whatever was written to them meanwhile. Only truncating or replacing the file helps.
 */
#pragma once

#include <sys/types.h>

#include "system_calls.h"

/* The blocks of the failed sync. This is in memory that both processes share. */
struct lost_blocks {
    char path[256]; /* empty: no sync of a file has failed */
    off_t from, to;
};

/* In the process in which a sync fails, before the first call. */
void lost_writes_record(struct lost_blocks *blocks);
/* Notes a system call, and whether it fails. Does nothing in another process. */
void lost_writes_note(const struct system_call *call, bool fails);

/* In the next process, before it opens any file. Sets system_call_hook. */
void lost_writes_resume(const struct lost_blocks *blocks);
/* The power fails, while no file is in use. */
void lost_writes_cut_power(void);
