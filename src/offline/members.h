/* What the state of a stopped node records about the members. */
#pragma once

#include "raft/configuration.h"
#include "store/fs/directory.h"
#include "store/state/state.h"

/* The applied configuration. It is empty if it is missing or unreadable. */
struct configuration offline_configuration(const struct state *state);

/* Whether the member has the alarm data-differs, which no checksum reveals. Reads its record in the
 * state, and the entries of the log that are not applied yet. An unreadable record is no alarm. */
bool offline_data_differs(const struct directory *directory, struct state *state, const char *name);
