/* Rules for options that a command accepts, but not in every combination or for every action. */
#pragma once

#include "raftkvctl/core/options.h"

/* The options that say how to reach a node. */
#define OPTIONS_ROUTE OPTION_ENDPOINTS, OPTION_BUS, OPTION_NODE, OPTION_TIMEOUT
/* The options that say where a command acts. They override $RAFTKV_CLUSTER. */
#define OPTIONS_INSTEAD_OF_CLUSTER \
    OPTION_BUS, OPTION_CONFIG, OPTION_DIRECTORY, OPTION_PROXY_DIRECTORY, OPTION_NODE_NAME

/*
 * Reports each given option that would be ignored. Returns -EINVAL if the command would then do
 * something other than what was asked. An option that is merely redundant gets a warning.
 */
[[nodiscard]] int option_rules_check(const struct arguments *arguments, FILE *errors);
