/* Whether a stopped member has the alarm data-differs. No checksum shows that its data is wrong. */
#pragma once

#include "store/fs/directory.h"
#include "store/state/state.h"

/* Reads the member's record in the state, and the entries of the log that are not applied yet. A
 * record that is unreadable counts as no alarm. */
bool offline_data_differs(const struct directory *directory, struct state *state, const char *name);
