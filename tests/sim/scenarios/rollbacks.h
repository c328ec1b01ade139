/* rollbacks: the seeds of test_repairs in which disks are restored from images. */
#pragma once

/* Decides whether this seed restores images. With a deliberate defect, all seeds do if the defect's
 * variant is "rollbacks", and otherwise none does. */
bool rollbacks_choose(void);
/* Like scenario_run(). */
void rollbacks_run(void);
