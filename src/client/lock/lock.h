/*
 * lock: the commands lock and elect. The locking protocol itself is in libraftkv. May use core,
 * certificates, transport, job, output and the library.
 */
#pragma once

#include "client/core/invocation.h"

/* Whether the command is one of these two, in a form that does not work over D-Bus. */
bool lock_needs_tcp(const struct arguments *arguments);

int run_lock(struct invocation *invocation, const struct arguments *arguments);
int run_elect(struct invocation *invocation, const struct arguments *arguments);
