/* What systemd, logind and dpkg say about this machine. Nothing here changes anything. */
#pragma once

#include <stdint.h>

struct unit_facts {
    char active[16], sub[32]; /* ActiveState and SubState */
    char status[256];         /* StatusText, only for messages */
    uint32_t pid;             /* 0: none */
    bool has_job;
};

/* Returns false if systemd does not answer, as while it executes itself again. */
bool unit_get_facts(const char *unit, struct unit_facts *ret);
bool unit_is_running(const struct unit_facts *facts);
/* It is not running, and nothing is going to start it. */
bool unit_is_down(const struct unit_facts *facts);

/* Returns the number of raftkv@.service units that run or start, or else of those that are stopped
 * but enabled or failed, or a negative errno. *ret_first is the name (malloc'd) of one of them. */
[[nodiscard]] int system_find_nodes(char **ret_first);
/* Whether the node that is this process is not meant to be on the system bus. */
bool process_has_no_bus(uint32_t pid);
/* Returns the name (malloc'd) of the node that this unit has on the system bus, or NULL. */
char *unit_find_node(const char *unit);

/* Whether a program inhibits reboots, or packages are being installed. */
bool system_inhibits_reboot(void);
/* Returns true also if systemd does not answer. */
bool system_goes_down(void);
