/* Adds up the members' loads by user. */
#pragma once

#include "service/service.h"

/* Zero-initialized is empty. */
struct user_loads {
    void *by_name; /* a tsearch(3) tree of the rows */
    Raftkv__V1__UserLoad **rows;
    size_t count;
};

void user_loads_deinit(struct user_loads *loads);
void user_loads_add(struct user_loads *loads, const Raftkv__V1__UserLoad *load);
/* Adds what this node has counted. */
void user_loads_add_own(struct user_loads *loads, struct service *service);
/* The most costly first. */
void user_loads_sort(struct user_loads *loads);
/* 0 for a user without a row. */
uint64_t user_loads_cost(const struct user_loads *loads, const char *user);
