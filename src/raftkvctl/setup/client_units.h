/* client_units: asks systemd which of the system's units run raftkvctl, and with what settings. */
#pragma once

#include <stddef.h>
#include <systemd/sd-bus.h>

#define SINGLETON_PREFIX "raftkv-singleton@"
#define PULL_PREFIX "raftkv-pull@"

struct string_list {
    char **of; /* a NULL-terminated array; an empty list has no array (NULL) */
    size_t count;
};

/* Adds a copy of the string, unless the list already has it. */
void string_list_add(struct string_list *list, const char *string);
void string_list_deinit(struct string_list *list);

/* The next three functions query systemd, and append the results to the caller's lists. Information
 * that systemd does not provide is left out without an error. */

/* Lists the units that run raftkvctl. `ours` gets the singletons and pulls that are enabled or
 * running. `foreign` gets the running services that raftkv has not installed. */
void client_units_list(sd_bus *bus, struct string_list *ours, struct string_list *foreign);
/* Reads the environment variables of a service, as NAME=VALUE. */
void client_unit_read_environment(sd_bus *bus, const char *unit, struct string_list *variables);
/* Reads a property of the unit that lists other units, such as WantedBy. */
void client_unit_read_relation(sd_bus *bus, const char *unit, const char *property,
                               struct string_list *units);
/* Whether the unit is a singleton whose status shows which machine holds the lock. */
bool client_unit_knows_holder(sd_bus *bus, const char *unit);
