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

/* Whether this state directory has an old format. False if it is unreadable, which state_open()
 * then reports. */
bool upgrade_is_needed(const char *directory);

/* state_verify() for an old state. */
int upgrade_verify(const char *directory, state_progress progress, void *data,
                   struct state_summary *ret, struct failure *failure);

/*
 * Replaces an old state atomically, and logs its progress. The directory's incarnation must be
 * newer than the log's. `status` may be NULL; it gets a line for the service manager.
 * ERROR_NO_SPACE says how much is needed; ERROR_INTERNAL names the file that failed.
 */
int upgrade_migrate(const struct directory *directory, void (*status)(const char *text),
                    struct failure *failure);

/* Like upgrade_is_needed(), but also recognizes an old state whose `current` is damaged. */
bool upgrade_can_salvage(const char *directory);

/*
 * Copies the readable keys and shared records of an old state into a new one in `target`, an empty
 * directory elsewhere, and appends the gaps. Changes nothing in `directory`. *ret_keys: how many
 * keys there should be; UINT64_MAX if that record is lost. The applied index is then lost too, and
 * the newest revision of any key is used instead.
 */
int upgrade_salvage(const char *directory, const char *target, struct gaps *gaps,
                    uint64_t *ret_keys, struct failure *failure);
