/* What the state of a stopped node records about the members. */
#pragma once

#include "raft/configuration.h"
#include "store/fs/directory.h"
#include "store/state/state.h"

/* The applied configuration. It is empty if it is missing or unreadable. */
struct configuration offline_configuration(const struct state *state);

/* Whether the node has the alarm data-differs. Checksums cannot reveal that its data differs, so
 * this reads the member's record in the state, and then the log entries that are not applied yet.
 * An unreadable record counts as having no alarm. */
bool offline_data_differs(const struct directory *directory, struct state *state, const char *name);
