/*
 * rotation_files: changes a node's files in /etc/raftkv for a stage of a rotation. A node that may
 * not write there asks raftkv-rotate@.service. The node sends its name, a NUL and the packed
 * rotation. The service answers "OK" or an error message.
 */
#pragma once

#include "base/error.h"
#include "base/memory.h"

#define RESTART_SOCKET "Run \"systemctl restart raftkv-rotate.socket\" on its machine"

/* The node can change its files if they are writable, or if the socket of raftkv-rotate@.service
 * exists. Only the first of these two checks accesses the disk. */
bool rotation_files_are_writable(const char *node);
bool rotation_socket_exists(void);
/* As rotation_is_obsolete(). */
bool rotation_files_are_obsolete(const char *node);
/* Installs a stage. If `packed` is empty, deletes an obsolete rotation. Blocks. Returns 0, or
 * anything else with a failure. */
int rotation_files_change(const char *node, struct bytes packed, struct failure *failure);
/* Answers one request on a connected socket, for raftkv-rotate@.service. Returns 0 or a negative
 * errno. */
int rotation_files_serve(int fd);
