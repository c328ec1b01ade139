/* node_settings: passes the configuration on to the node, at the start and at each reload. */
#pragma once

#include "config/options.h"
#include "node/node.h"
#include "service/service.h"

/* The strings in the result point into `options`. */
struct node_options node_options(const struct options *options);
void configure_service(struct service *service, const struct options *options);
