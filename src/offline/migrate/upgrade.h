/*
 * migrate: reads states of formats 1 to 4, and migrates them to the current format. It never writes
 * to the files of an old state, so the release that wrote it can open it until the migration is
 * complete. May use base, proto, store and kv. Call these functions before any other thread uses
 * Berkeley DB.
 */
#pragma once

#include "store/fs/directory.h"
#include "store/state/gaps.h"
#include "store/state/state.h"

/* Whether this state directory has an old format. Returns false if the directory is unreadable;
 * state_open() then reports that error. */
bool upgrade_is_needed(const char *directory);

/* state_verify() for an old state. */
[[nodiscard]] int upgrade_verify(const char *directory, state_progress progress, void *data,
                                 struct state_summary *ret, struct failure *failure);

/*
 * Replaces an old state atomically, and logs its progress. The directory's incarnation must be
 * newer than the log's. Unless `status` is NULL, it is called with status lines for the service
 * manager. The message of ERROR_NO_SPACE states how much space is needed, and that of
 * ERROR_INTERNAL names the file that failed.
 */
[[nodiscard]] int upgrade_migrate(const struct directory *directory,
                                  void (*status)(const char *text), struct failure *failure);

/* Like upgrade_is_needed(), but also recognizes an old state whose `current` is damaged. */
bool upgrade_can_salvage(const char *directory);

/*
 * Copies the readable keys and shared records of an old state into a new state in `target`, an
 * empty directory elsewhere. Appends the unreadable ranges to `gaps`. Changes nothing in
 * `directory`. Sets *ret_keys to the number of keys that the old state has recorded, or to
 * UINT64_MAX if that record is lost. In that case the applied index is lost too, and the newest
 * revision of any key is used instead.
 */
[[nodiscard]] int upgrade_salvage(const char *directory, const char *target, struct gaps *gaps,
                                  uint64_t *ret_keys, struct failure *failure);
