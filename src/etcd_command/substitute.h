/* Some values are valid for etcd, but not for raftkv. These functions replace them with equivalent
 * ones, and add a note for the log. */
#pragma once

#include "etcd_command/settings.h"

/* Replaces member names and a cluster token that raftkv does not accept. Every member derives the
 * same replacements. */
void substitute_names(struct settings *settings);
/* Replaces port 0 in URLs with a free port, which stays reserved for the life of the process. Also
 * drops Unix sockets, unless that would leave a required list of URLs empty. */
void substitute_urls(struct settings *settings);
