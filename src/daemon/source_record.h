/*
 * source_record: keeps a node from starting with the defaults when its configuration is gone, which
 * would serve its data without TLS and move it to 127.0.0.1. A node needs no file, so the data
 * directory records whether it had one.
 */
#pragma once

#include "base/error.h"
#include "base/host.h"
#include "config/options.h"

/*
 * Compares the source of the options with the record. Returns 0, or source_record_refuse().
 * *ret_in_doubt: there is no file and no record, as in a new directory or one of an earlier
 * release. Only the node's addresses can then show that it had a file.
 */
int source_record_check(const struct options *options, const char *file, bool *ret_in_doubt,
                        struct failure *failure);
/* Fails with the message that the node used to have this file. Returns
 * ERROR_CONFIGURATION_CONFLICT. */
int source_record_refuse(const struct options *options, const char *file, struct failure *failure);
/* Whether the node of this data directory has last run without a file or drop-ins. */
bool source_record_is_of_defaults(const char *directory);

/* Records the source if that has changed. A failure is logged. */
void source_record_write(const struct options *options, const char *file);
/* Runs source_record_write() on a lane. The arguments must outlive the job. */
void source_record_write_later(const struct options *options, const char *file, struct host *host);
