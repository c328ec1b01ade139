/*
 * hooks: replaces Berkeley DB's open, seek, pread, write, fsync and malloc, so that its files
 * follow the same rules as the others (sync.h).
 */
#pragma once

#include <stdbool.h>

/* Installs the hooks, once per process. Call it before opening an environment, and before replacing
 * any of the hooks. */
void store_hooks_init(void);

/* While set, Berkeley DB's syncs on this thread do nothing. For files that the caller syncs. */
void store_skip_library_syncs(bool skip);
