/* later_revocations: a restore keeps the revocations that are later than its data, if the archive
 * or the node's renamed data directory has them. */
#pragma once

#include "backup/backup_source.h"
#include "daemon/tools/tools.h"

/* Adds them to the CRL of the node's CA, and prints the outcome. Returns false if some are lost. */
[[nodiscard]] bool later_revocations_keep(const struct tool_options *options,
                                          struct backup_source *source);
