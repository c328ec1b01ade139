/* rollbacks: the seeds of test_repairs in which disks are restored from images. */
#pragma once

#include <stdbool.h>

/* Decides whether this seed restores images. With a deliberate defect, only the seeds that can find
 * the defect do. */
bool rollbacks_choose(void);
/* Like scenario_run(). */
void rollbacks_run(void);
