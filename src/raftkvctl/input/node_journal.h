/*
 * node_journal: reads what this machine's nodes have logged, and what systemd has logged about
 * their units. The text is for a bug report, so it leaves out all that may quote a secret:
 *
 * - Other programs in a node's unit, such as ExecStartPre=, may print anything. So may raftkvd
 * while it only checks a configuration. Standard error is therefore taken only from a process that
 * has also logged as a node, because that is where a crash is explained.
 * - A message about a line of a configuration or unit file may quote that line. Only its place is
 *   kept.
 */
#pragma once

#include <stdio.h>

/* Prints the latest entries, oldest first. Control characters are not escaped. Returns the number
 * of entries, which is 0 also if the caller may not read the journal, or a negative errno. */
[[nodiscard]] int node_journal_print(FILE *file);
