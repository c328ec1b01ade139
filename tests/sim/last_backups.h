/* The time of the last backup, which must reach the members that did not serve it. */
#pragma once

/* Reports a backup to the leader, and checks the others. The faults must have stopped. */
void last_backups_check(void);
