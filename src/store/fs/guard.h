/*
 * guard: stops a node whose data directory has been replaced by another.
 *
 * The store names files by their paths. If a node has started without its disk, and the disk is
 * mounted later, those paths lead to other data, which the node would overwrite. So the process
 * ends instead, and after its restart opens the data that is there. The process continues if the
 * directory was only deleted, because the node may hold the last copy of the data. The check runs
 * before a file is opened, replaced or removed, and once a second.
 *
 * The guard belongs to the process. Call guard_end() only while no lane runs.
 */
#pragma once

/* Remembers which directory is at `path`. If `with_stores` is set, does the same for its log and
 * state directories. A path that is already watched keeps its remembered directory. `replaced` must
 * not return. */
void guard_watch(const char *path, bool with_stores, void (*replaced)(const char *reason));
void guard_end(void);
/* Calls `replaced` if a watched directory has been replaced. Call it, on any thread, before a file
 * is opened, replaced or removed. Preserves errno. */
void guard_check(void);
