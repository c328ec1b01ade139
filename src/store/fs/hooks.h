/*
 * hooks: replaces Berkeley DB's open, seek, pread, write, fsync and malloc, so that its files
 * follow the same rules as the store's other files (sync.h).
 */
#pragma once

/* Installs the hooks, once per process. Call it before opening an environment, and before replacing
 * any of the hooks. */
void store_hooks_init(void);

/* While `skip` is true, Berkeley DB's syncs on this thread do nothing. Use it for files that the
 * caller syncs itself. */
void store_skip_library_syncs(bool skip);
