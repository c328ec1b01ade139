/* restore: the steps that --restore= adds to init, in their order. */
#pragma once

#include "client/setup/new_node.h"

/* Checks the machine, the saved CA and the whole backup, and changes nothing. */
int restore_check(struct new_node *node);
/* Sets aside what is in the way, and installs the saved CA. */
int restore_prepare_files(struct new_node *node);
/* Has raftkvd write the data, unless an earlier run has done that. */
int restore_data(struct new_node *node);
/* Once the node runs: says who can use the cluster. */
int restore_report(struct new_node *node, const char *own_directory);
