/* Checks that the time of the last backup reaches the members that did not serve the backup. */
#pragma once

/* Checks the time that each member reports for its last write. Then reports a backup to the leader,
 * and checks that the other members learn its time. The faults must
 * have stopped. */
void last_backups_check(void);
