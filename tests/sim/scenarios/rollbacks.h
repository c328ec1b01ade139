/* rollbacks: the seeds of test_repairs in which disks are restored from images. */
#pragma once

#include <stdbool.h>

/* Decides whether this seed is one of them. A defect gets only the seeds that can find it. */
bool rollbacks_choose(void);
/* Like scenario_run(). */
void rollbacks_run(void);
