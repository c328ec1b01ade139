/* Points users who type one of etcdctl's commands to its equivalent (docs/guide/etcdctl.md). */
#pragma once

#include <stdbool.h>
#include <stdio.h>

/*
 * If etcdctl has this command and raftkvctl does not, prints an error that names the equivalent and
 * returns true. `action` is the word after the command, or NULL.
 */
bool etcdctl_name_report(FILE *errors, const char *command, const char *action);
