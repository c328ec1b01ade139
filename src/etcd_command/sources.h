/* Reads settings from the command line, the environment and the configuration file. */
#pragma once

#include "etcd_command/settings.h"

enum action { ACTION_RUN, ACTION_CHECK_RESTART, ACTION_PRINT_CONFIG, ACTION_VERSION, ACTION_HELP };

enum { YAML_FILE_MAX = 256 * 1024 }; /* bytes */

/* Parses the arguments after the program's name, up to a NULL, with the rules of Go's flags. */
int flags_parse(struct settings *settings, char *const *arguments, enum action *ret,
                struct failure *failure);
/*
 * Completes the flags as etcd does. If they or ETCD_CONFIG_FILE name a file, its settings replace
 * all others. Otherwise the variables are added, and none may repeat a flag.
 */
int sources_complete(struct settings *settings, char *const *environment, struct failure *failure);
/* Parses the text of a configuration file. `file` is only for messages. */
int yaml_settings_parse(struct settings *settings, const char *file, struct bytes text,
                        struct failure *failure);
