#pragma once

#include "raftkvctl/rollout/fleet.h"

/* Prints the machines, their problems and the last pushes. */
void fleet_show(const struct fleet *fleet);
