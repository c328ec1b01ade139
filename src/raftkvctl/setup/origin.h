/*
 * origin: a file in a node's directory that records which command, init or join, has written
 * NAME.conf. A comment in NAME.conf would not last, because administrators and their tools rewrite
 * that file.
 */
#pragma once

#include "raftkvctl/setup/new_node.h"

/* Sets *ret to the command that has written NAME.conf: SETUP_INIT, SETUP_JOIN, or SETUP_NONE for
 * neither. The survey's `has_file` must be set first. */
[[nodiscard]] int origin_load(const struct new_node *node, enum setup_command *ret);
/* Records in the file "origin" which command, init or join, is creating NAME.conf. Call it before
 * NAME.conf is written. If NAME.conf already exists, the command that created it is recorded
 * instead. */
[[nodiscard]] int origin_save(const struct new_node *node);
[[nodiscard]] int origin_remove(const struct new_node *node);
