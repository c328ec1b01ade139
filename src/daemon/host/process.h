/* The resources that this process uses. */
#pragma once

#include "metrics/statistics.h"

/* Adds the process's use of CPU time, descriptors and memory to `statistics`. If /proc cannot be
 * read, the values that come from there are left out. */
void process_add_statistics(struct statistics *statistics);
