/*
 * rotation_files: changes a node's files in /etc/raftkv for a stage of a CA rotation. If the node
 * may not write there, it asks raftkv-rotate@.service to make the change. That request consists of
 * the node's name, a NUL and the packed rotation. The service answers "OK" or an error message.
 */
#pragma once

#include "base/error.h"
#include "base/memory.h"

#define RESTART_SOCKET "Run \"systemctl restart raftkv-rotate.socket\" on its machine"

/* The node can change its files if they are writable, or if the socket of raftkv-rotate@.service
 * exists. Only the first of these two checks accesses the disk. */
bool rotation_files_are_writable(const char *node);
bool rotation_socket_exists(void);
/* Whether the node has a leftover `rotation` file to delete; see rotation_is_obsolete(). */
bool rotation_files_are_obsolete(const char *node);
/* Installs a stage of a rotation or, if `packed` is empty, deletes an obsolete rotation. This
 * function blocks. Returns 0 on success. Otherwise it returns nonzero and sets `failure`. */
[[nodiscard]] int rotation_files_change(const char *node, struct bytes packed,
                                        struct failure *failure);
/* Answers one request on a connected socket, for raftkv-rotate@.service. Returns 0 or a negative
 * errno. */
[[nodiscard]] int rotation_files_serve(int fd);
