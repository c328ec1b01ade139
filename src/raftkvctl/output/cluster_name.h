/* cluster_name: the name of the cluster that the command works on, if the user has given it one.
 * Confirmations show it, and the commands that messages recommend get it as an option. */
#pragma once

/* `name` is borrowed, and may be NULL. */
void cluster_name_set(const char *name);
const char *cluster_name(void);

/* Sets the function that tells whether a command connects to a cluster. Its argument is a command
 * line without the word "raftkvctl". */
void cluster_name_set_test(bool (*connects)(const char *words));

/* Adds --cluster= to each command in *message that stands in double quotes and connects to a
 * cluster. *message is malloc'd, and may be replaced. */
void cluster_name_add_to_commands(char **message);
