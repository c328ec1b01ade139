/* Counts answered requests by kind and outcome, and measures their latency. */
#pragma once

#include "service/core/call.h"

void stats_init(struct service *service);
void stats_deinit(struct service *service);
/* A call is answered, with an error or (NULL) not. */
void stats_count(const struct call *call, const Raftkv__V1__Error *error);
void stats_add_requests(const struct service *service, struct statistics *statistics);
