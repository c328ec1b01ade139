/* client_units: asks systemd which of the system's units run raftkvctl, and with what settings. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <systemd/sd-bus.h>

#define SINGLETON_PREFIX "raftkv-singleton@"
#define PULL_PREFIX "raftkv-pull@"

struct string_list {
    char **of; /* ends with NULL; is NULL itself while the list is empty */
    size_t count;
};

/* Adds a copy, unless the list already has that string. */
void string_list_add(struct string_list *list, const char *string);
void string_list_deinit(struct string_list *list);

/* These add to their lists. What cannot be read is left out. */

/* `ours`: the singletons and pulls that are enabled or running. `foreign`: the running services
 * that are not from raftkv, but have raftkvctl as their program. */
void client_units_list(sd_bus *bus, struct string_list *ours, struct string_list *foreign);
/* The variables of a service, as NAME=VALUE. */
void client_unit_read_environment(sd_bus *bus, const char *unit, struct string_list *variables);
/* A property that lists other units, such as WantedBy. */
void client_unit_read_relation(sd_bus *bus, const char *unit, const char *property,
                               struct string_list *units);
/* Whether it is a singleton that reports on which machine its unit is active. */
bool client_unit_knows_holder(sd_bus *bus, const char *unit);
