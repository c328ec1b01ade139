/*
 * The files of a singleton in /run/raftkv-singleton. A guard of another release may read them.
 *
 *   UNIT.lease     the deadlines; exists from before the unit starts until it is dead
 *   UNIT.standby   while it exists, systemd refuses to start the unit
 *   UNIT.env       the unit's variables, such as the fencing token
 *   UNIT.lock      locked by the supervisor
 *   UNIT.claim     of a service; locked by the one supervisor that covers it
 *
 * raftkv-singleton-generator makes the unit of an enabled singleton require UNIT.lease as well.
 * Functions return 0 or a negative errno.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#define RUN_DIRECTORY "/run/raftkv-singleton"
#define DROP_IN_NAME "zz-raftkv-singleton.conf" /* late, so that no other one resets its lists */
/* For glob(3) with GLOB_BRACE. */
#define UNIT_DIRECTORIES \
    "{{/etc,/run,/usr/local/lib,/usr/lib,/lib}/systemd/system,/run/systemd/generator*}"

/* As loop_now(). */
struct deadlines {
    uint64_t stop_at, kill_at;
};

int run_file_write(const char *unit, const char *suffix, const char *text);
void run_file_remove(const char *unit, const char *suffix);
bool run_file_exists(const char *unit, const char *suffix);
/* Until the process exits. -EWOULDBLOCK: another process has the lock. */
int run_file_lock(const char *unit, const char *suffix);

int variables_publish(const char *unit, uint64_t token, const char *key);
/* Returns $RAFTKV_LOCK_KEY (malloc'd), or NULL outside a lease. */
char *variables_load_key(const char *unit);

int deadlines_publish(const char *unit, struct deadlines deadlines);
/* Returns false if there are none. Deadlines that cannot be read count as passed. */
bool deadlines_load(const char *unit, struct deadlines *ret);

/* Makes `target`, which is the unit or the one that it triggers, use the unit's files. */
int drop_in_write(const char *unit, const char *target);
bool drop_in_exists(const char *target);
/* The unit (malloc'd) whose lock the generator has made `target` require, or NULL. */
char *generator_find_owner(const char *target);
