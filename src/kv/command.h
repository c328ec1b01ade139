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
