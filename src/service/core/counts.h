/* Counts answered requests by kind and outcome, and measures their latency. */
#pragma once

#include "service/core/call.h"

void stats_init(struct service *service);
void stats_deinit(struct service *service);
void stats_count(struct call *call, const Raftkv__V1__Response *response);
/* Reports a cancelled call if it was slow. */
void stats_cancelled(struct call *call);
/* Counts a call that ends because its client has given up, and records its latency. */
void stats_count_cancelled(struct call *call);
void stats_add_requests(const struct service *service, struct statistics *statistics);
