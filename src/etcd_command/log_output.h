/* --log-outputs: raftkvd logs to its standard error, or to the journal if that is where it leads.
 */
#pragma once

#include "etcd_command/settings.h"

/* Redirects standard error to one of the outputs, preferably a file. */
int log_output_open(struct settings *settings, struct failure *failure);
