/* Replaces values that etcd takes and raftkv does not with equivalent ones, and notes that. */
#pragma once

#include "etcd_command/settings.h"

/* Replaces member names and a cluster token that raftkv does not accept. Every member derives the
 * same replacements. */
void substitute_names(struct settings *settings);
/* Port 0 becomes a free port, which stays reserved for the life of the process. Unix sockets are
 * left out where a TCP address remains. */
void substitute_urls(struct settings *settings);
