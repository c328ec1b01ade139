/* unit_state: the properties of a unit that a singleton uses; see org.freedesktop.systemd1(5). */
#pragma once

#include <stdint.h>
#include <systemd/sd-bus.h>

#define SINGLETON_SUFFIXES ".service .timer .path .socket "

enum { UNIT_NAME_SIZE = 256, UNIT_LIST_SIZE = 2048 };

/* The properties of a unit. A property that the unit's type does not have is empty. */
struct unit_state {
    char active[32], sub[32];
    bool has_job;

    char id[UNIT_NAME_SIZE], triggers[UNIT_NAME_SIZE];
    char load[32], file[32], type[32], result[32];
    char cgroup[1024]; /* the last cgroup that the unit had */
    char program[256], stop_program[256], pam_name[64], bus_name[256];
    /* Lists of unit names, with a space before each name. Names that do not fit are left out. */
    char pulls_in[UNIT_LIST_SIZE], parts[UNIT_LIST_SIZE], triggered_by[UNIT_LIST_SIZE];
    uint32_t main_pid, restarts;
    uint64_t start_limit_us;
    uint32_t start_limit_burst;
    uint32_t stop_pid; /* the process of ExecStop= */
    int remains, refuses_start, refuses_stop, needs_reload;
    bool has_drop_in;
};

/* The unit_state_read...() functions return a negative errno on failure. */

/* Replaces `state` with the dictionary of properties in a D-Bus message. */
[[nodiscard]] int unit_state_read(sd_bus_message *message, struct unit_state *state);
/* Updates `active`, `sub` and `has_job` from the reply to ListUnitsByNames(). */
[[nodiscard]] int unit_state_read_summary(sd_bus_message *message, struct unit_state *state);

/* Returns whether the unit's ActiveState equals `active`. */
bool unit_is(const struct unit_state *state, const char *active);
/* Returns whether the unit is inactive or failed, and systemd is not about to change that. */
bool unit_has_ended(const struct unit_state *state);
bool unit_has_start_limit(const struct unit_state *state);
bool unit_is_oneshot(const struct unit_state *state);

/* Returns whether a unit's name ends with one of the suffixes. In that list, each suffix is
 * followed by a space. */
bool unit_name_has_suffix(const char *name, const char *suffixes);
/* Returns the name of the unit that raftkv-singleton@INSTANCE.service runs, in a malloc'd
 * string. */
char *unit_name_of_instance(const char *instance);
