/*
 * Messages to the journal that never wait for it. sd_journal_sendv() waits while journald does not
 * read, and the whole node with it. The format is the native protocol of journald:
 * https://systemd.io/JOURNAL_NATIVE_PROTOCOL
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>

enum { JOURNAL_SOCKET_FIELDS_MAX = 40 };

/* Returns a descriptor to be closed, or a negative errno. */
int journal_socket_open(const char *path);
/* Sends one message of "NAME=value" strings without newlines. False, with errno, when the journal
 * takes nothing now (EAGAIN), or has gone. */
bool journal_socket_send(int descriptor, const char *const *fields, size_t count);
