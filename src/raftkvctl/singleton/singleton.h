/*
 * singleton: runs a systemd unit while this machine holds a lock. It starts no process itself, and
 * changes no file outside /run. May use lock, core, dbus, transport and output.
 *
 * Two processes take part, each in a unit of its own. The supervisor (singleton.c) holds the lock,
 * starts and stops the unit, and publishes the deadlines of its lease in a file. The guard
 * (guard.c) stops the unit at those deadlines if the supervisor does not.
 * docs/internals/clients.md#the-singleton gives the safety argument.
 */
#pragma once

#include "raftkvctl/core/invocation.h"

/* Runs "raftkvctl singleton". Depending on the arguments, it acts as the supervisor or the guard,
 * or prints the overview of all singletons. */
[[nodiscard]] int run_singleton(struct invocation *invocation, const struct arguments *arguments);

[[nodiscard]] int guard_run(struct invocation *invocation);
[[nodiscard]] int overview_print(struct invocation *invocation);
