/*
 * The files of a singleton in /run/raftkv-singleton. A guard of another release may read them.
 *
 *   UNIT.lease     the deadlines; exists from before the unit starts until it is dead
 *   UNIT.standby   while it exists, systemd refuses to start the unit
 *   UNIT.env       the unit's variables, such as the fencing token
 *   UNIT.lock      locked by the supervisor
 *
 * Functions return 0 or a negative errno.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#define RUN_DIRECTORY "/run/raftkv-singleton"
#define DROP_IN_NAME "zz-raftkv-singleton.conf" /* late, so that no other one resets its lists */

/* As loop_now(). */
struct deadlines {
    uint64_t stop_at, kill_at;
};

int run_file_write(const char *unit, const char *suffix, const char *text);
void run_file_remove(const char *unit, const char *suffix);
/* Until the process exits. -EWOULDBLOCK: another process has the lock. */
int run_files_lock(const char *unit);

int deadlines_publish(const char *unit, struct deadlines deadlines);
/* Returns false if there are none. Deadlines that cannot be read count as passed. */
bool deadlines_load(const char *unit, struct deadlines *ret);

/* Makes `target`, which is the unit or the one that it triggers, use the unit's files. */
int drop_in_write(const char *unit, const char *target);
