/*
 * The files of a singleton in /run/raftkv-singleton. A guard of another release may read them.
 *
 *   UNIT.lease     the deadlines; exists from before the unit starts until it is dead
 *   UNIT.standby   while it exists, systemd refuses to start the unit
 *   UNIT.env       the unit's variables, such as the fencing token
 *   UNIT.lock      locked by the supervisor, so that the unit gets no second supervisor
 *   UNIT.claim     the same kind of lock, but for the service that the singleton runs; it prevents,
 *                  for example, separate singletons for a timer and for the timer's service
 *
 * raftkv-singleton-generator makes the unit of an enabled singleton require UNIT.lease as well.
 * Functions return 0 or a negative errno.
 */
#pragma once

#include <stdint.h>

#define RUN_DIRECTORY "/run/raftkv-singleton"
/* The drop-in's name sorts late, so that systemd applies it after other drop-ins, which could reset
 * the lists that it extends. */
#define DROP_IN_NAME "zz-raftkv-singleton.conf"
/* The directories that may hold unit files, as a pattern for glob(3) with GLOB_BRACE. */
#define UNIT_DIRECTORIES \
    "{{/etc,/run,/usr/local/lib,/usr/lib,/lib}/systemd/system,/run/systemd/generator*}"

/* When the unit must be stopped, and when it must be killed, as times of loop_now(). */
struct deadlines {
    uint64_t stop_at, kill_at;
};

[[nodiscard]] int run_file_write(const char *unit, const char *suffix, const char *text);
void run_file_remove(const char *unit, const char *suffix);
bool run_file_exists(const char *unit, const char *suffix);
/* Locks one of the unit's files until this process exits. Returns -EWOULDBLOCK if another process
 * has the lock. */
[[nodiscard]] int run_file_lock(const char *unit, const char *suffix);

[[nodiscard]] int variables_publish(const char *unit, uint64_t token, const char *key);
/* Returns the unit's $RAFTKV_LOCK_KEY in a malloc'd string, or NULL while the unit has no lease. */
char *variables_load_key(const char *unit);

[[nodiscard]] int deadlines_publish(const char *unit, struct deadlines deadlines);
/* Reads the unit's published deadlines, and returns false if there are none. Deadlines that cannot
 * be read count as passed. */
bool deadlines_load(const char *unit, struct deadlines *ret);

/* Writes a systemd drop-in for `target`, which is the singleton's `unit` or the service that it
 * triggers. The drop-in keeps `target` from starting while the file UNIT.standby exists, and gives
 * a service the variables in UNIT.env. */
[[nodiscard]] int drop_in_write(const char *unit, const char *target);
bool drop_in_exists(const char *target);
/* Finds out which singleton controls the unit `target`, from the drop-in that
 * raftkv-singleton-generator has written for `target`. Returns the name of that singleton's unit in
 * a malloc'd string, or NULL if there is none. */
char *generator_find_owner(const char *target);
