/*
 * rotation_files: changes a node's files in /etc/raftkv for a stage of a rotation. A node that may
 * not write there asks raftkv-rotate@.service. It sends its name, a NUL and the packed rotation,
 * and gets "OK" or the message of an error.
 */
#pragma once

#include "base/error.h"
#include "base/memory.h"

bool rotation_files_can_change(const char *node);
/* Blocks. Returns 0, or anything else with a failure. */
int rotation_files_change(const char *node, struct bytes packed, struct failure *failure);
/* The other side: answers one request on a connected socket. Returns 0 or a negative errno. */
int rotation_files_serve(int fd);
