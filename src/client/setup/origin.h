/*
 * origin: a file in a node's directory that says whether init or join has written NAME.conf. That
 * file cannot say so itself, because administrators and their tools rewrite it.
 */
#pragma once

#include "client/setup/new_node.h"

/* Gives SETUP_INIT, SETUP_JOIN or SETUP_NONE. Needs the survey's `has_file`. */
int origin_load(const struct new_node *node, enum setup_command *ret);
/* Call it before NAME.conf is written. An existing NAME.conf keeps its origin. */
int origin_save(const struct new_node *node);
int origin_remove(const struct new_node *node);
