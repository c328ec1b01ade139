/* The resources that this process uses. */
#pragma once

#include "metrics/statistics.h"

/* Leaves out the values that need /proc if that cannot be read. */
void process_add_statistics(struct statistics *statistics);
