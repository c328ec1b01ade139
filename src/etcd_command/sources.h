/* Reads settings from the command line, the environment and the configuration file. */
#pragma once

#include "etcd_command/settings.h"

enum action { ACTION_RUN, ACTION_CHECK_RESTART, ACTION_PRINT_CONFIG, ACTION_VERSION, ACTION_HELP };

enum { YAML_FILE_MAX = 256 * 1024 }; /* bytes */

/* Parses the command line by the rules of Go's flag package. `arguments` starts after the program's
 * name, and ends with NULL. */
[[nodiscard]] int flags_parse(struct settings *settings, char *const *arguments, enum action *ret,
                              struct failure *failure);
/* Returns the path of the configuration file, or "" if there is none. */
const char *sources_file(const struct settings *flags, char *const *environment);
/*
 * Adds the other sources of settings to the parsed flags, as etcd does. If --config-file or
 * ETCD_CONFIG_FILE names a file, the file's settings replace all others. Otherwise the environment
 * variables are added. It is an error if a variable and a flag give the same setting.
 */
[[nodiscard]] int sources_complete(struct settings *settings, char *const *environment,
                                   struct failure *failure);
/* Parses the text of a configuration file. `file` is only for messages. */
[[nodiscard]] int yaml_settings_parse(struct settings *settings, const char *file,
                                      struct bytes text, struct failure *failure);
