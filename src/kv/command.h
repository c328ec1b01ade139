/* Decoding commands: of the kv room only. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "proto/unpack.h"

/*
 * The command lies in the arena, and points into the bytes. NULL for bytes that are not a command
 * of this version: every member sees that alike.
 */
const Raftkv__V1__Command *command_decode(struct arena *arena, const uint8_t *data, size_t size);
/* Whether the bytes are a command of a newer release, which the other members have applied. */
bool command_is_newer(struct arena *arena, const uint8_t *data, size_t size);

/* Finds the key of a plain put without decoding the command. It is only a hint: the bytes may
 * still be invalid. */
bool command_peek_key(struct bytes command, struct bytes *ret);
