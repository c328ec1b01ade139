/* The features that the service consists of. */
#pragma once

#include "service/core/feature.h"

/* All features, in the order in which their hooks are called. Ends with NULL. */
extern const struct feature *const service_features[];

/* Returns NULL if no feature handles this request. */
const struct request_handler *features_find_handler(Raftkv__V1__Request__BodyCase body);
