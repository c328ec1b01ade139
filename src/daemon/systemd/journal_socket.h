/*
 * Sends messages to the journal without blocking. sd_journal_sendv() would block the whole node
 * while journald does not read. The format is the native protocol of journald:
 * https://systemd.io/JOURNAL_NATIVE_PROTOCOL
 */
#pragma once

#include <stddef.h>

/* Opens a socket to journald at `path`. Returns a descriptor that the caller closes, or a negative
 * errno. */
[[nodiscard]] int journal_socket_open(const char *path);
/* Sends one message of "NAME=value" lines. Returns false and sets errno if the
 * socket is full (EAGAIN) or journald has closed it. */
bool journal_socket_send(int descriptor, const void *fields, size_t size);
