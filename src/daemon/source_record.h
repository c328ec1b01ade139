/*
 * source_record: keeps a node from starting with the defaults when its configuration is gone. The
 * node would then serve its data without TLS, and move to 127.0.0.1. A configuration file is
 * optional, so the data directory records whether the node had one.
 */
#pragma once

#include "base/error.h"
#include "cluster/host.h"
#include "config/options.h"

/*
 * Checks that the node has not lost the configuration that it had at its last start. Returns 0, or
 * the error of source_record_refuse(). Sets *ret_in_doubt if there is neither a configuration file
 * nor a record, as with a new data directory or one from an earlier release. In that case, only the
 * node's addresses can reveal that it once had a configuration file.
 */
[[nodiscard]] int source_record_check(const struct options *options, const char *file,
                                      bool *ret_in_doubt, struct failure *failure);
/* Sets `failure` to say that `file` is missing although the node has run with a configuration.
 * Returns ERROR_CONFIGURATION_CONFLICT. */
int source_record_refuse(const struct options *options, const char *file, struct failure *failure);
/* Whether the node of this data directory has last run without a file or drop-ins. */
bool source_record_is_of_defaults(const char *directory);

/* Records where the node's settings come from (options->source), if that has changed. A failure is
 * logged. */
void source_record_write(const struct options *options, const char *file);
/* Runs source_record_write() on a lane. The arguments must outlive the job. */
void source_record_write_later(const struct options *options, const char *file, struct host *host);
