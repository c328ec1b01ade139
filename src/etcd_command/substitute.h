/* Some values are valid for etcd, but not for raftkv. These functions replace them with equivalent
 * ones, and add a note for the log. */
#pragma once

#include "etcd_command/settings.h"

/* Replaces member names and a cluster token that raftkv does not accept. Every member derives the
 * same replacements. */
void substitute_names(struct settings *settings);
/* Port 0 becomes a free port, which stays reserved for the life of the process. Unix sockets are
 * left out where a TCP address remains. */
void substitute_urls(struct settings *settings);
