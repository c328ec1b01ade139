/*
 * edit: lets the user change one value in an editor. It never overwrites a version that the user
 * has not seen, and never removes text that it has not written. May use bulk and all folders below.
 */
#pragma once

#include "raftkvctl/core/invocation.h"

int run_edit(struct invocation *invocation, const struct arguments *arguments);
