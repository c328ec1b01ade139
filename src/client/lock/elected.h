/* Observes an election without taking part. */
#pragma once

#include "client/core/invocation.h"

/* Runs elect --show or --follow. Returns an exit status. */
int show_elected(struct invocation *invocation, const struct arguments *arguments);
