/* unit_state: the properties of a unit that a singleton uses; see org.freedesktop.systemd1(5). */
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <systemd/sd-bus.h>

#define SINGLETON_SUFFIXES ".service .timer .path .socket "

enum { UNIT_NAME_SIZE = 256, UNIT_LIST_SIZE = 2048 };

/* Those that a unit's type lacks are empty. */
struct unit_state {
    char active[32], sub[32];
    bool has_job;

    char id[UNIT_NAME_SIZE], triggers[UNIT_NAME_SIZE];
    char load[32], file[32], type[32], result[32];
    char cgroup[1024]; /* the last one that it had */
    char program[256], stop_program[256], pam_name[64], bus_name[256];
    /* Each name follows a space. Those that do not fit are left out. */
    char pulls_in[UNIT_LIST_SIZE], parts[UNIT_LIST_SIZE], triggered_by[UNIT_LIST_SIZE];
    uint32_t main_pid, restarts;
    uint32_t stop_pid; /* of ExecStop= */
    int remains, refuses_start, refuses_stop, needs_reload;
    bool has_drop_in;
};

/* These return a negative errno on failure. */

/* Replaces the state with a dictionary of properties. */
int unit_state_read(sd_bus_message *message, struct unit_state *state);
/* Updates `active`, `sub` and `has_job` from the reply to ListUnitsByNames(). */
int unit_state_read_summary(sd_bus_message *message, struct unit_state *state);

/* Whether it has this ActiveState. */
bool unit_is(const struct unit_state *state, const char *active);
/* Whether it is inactive or failed, and systemd is not about to change that. */
bool unit_has_ended(const struct unit_state *state);
bool unit_is_oneshot(const struct unit_state *state);

/* The suffixes are separated and followed by spaces. */
bool unit_name_has_suffix(const char *name, const char *suffixes);
/* The unit (malloc'd) that raftkv-singleton@INSTANCE.service runs. */
char *unit_name_of_instance(const char *instance);
