/* Adds up the members' loads by user and by machine. A row with an address describes a machine, and
 * its only counter is address_cost_microseconds. */
#pragma once

#include "service/service.h"

/* Empty when zeroed. */
struct user_loads {
    void *by_name; /* a tsearch(3) tree of the rows, by user and address */
    Raftkv__V1__UserLoad **rows;
    size_t count;      /* all rows */
    size_t user_count; /* the rows without an address */
};

void user_loads_deinit(struct user_loads *loads);
void user_loads_add(struct user_loads *loads, const Raftkv__V1__UserLoad *load);
/* Adds what this node has counted. */
void user_loads_add_own(struct user_loads *loads, struct service *service);
/* Sorts the rows: users come before machines, and each group is sorted by descending cost. */
void user_loads_sort(struct user_loads *loads);
/* Returns a malloc'd array with a copy of each user's row. Each copy also names the user's most
 * costly machine. The strings still belong to `loads`. Call user_loads_sort() first. */
Raftkv__V1__UserLoad *user_loads_summarize(const struct user_loads *loads);
/* Returns the user's cost, or 0 for a user without a row. */
uint64_t user_loads_cost(const struct user_loads *loads, const char *user);
