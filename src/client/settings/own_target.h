/*
 * own_target: leave, recover and "certificate rotate" act on this machine, so they refuse the
 * options that select a connection. They refuse the variables of those options too, unless these
 * only describe this machine, as they may in root's profile.
 */
#pragma once

#include "client/core/invocation.h"

/* Returns an exit status. */
int own_target_check(struct invocation *invocation, const struct arguments *arguments);
