#include "names.h"

#include <stdio.h>
#include <string.h>

#define ALL_MACHINES "all.example:4712"

enum { FIRST_PORT = 4712 };

enum join_list {
    LIST_OTHERS,
    LIST_ALIASES,
    LIST_BOTH_NAMES,
    LIST_ALIAS_OF_FIRST,
    LIST_FIRST_ADDRESSES, /* includes the machine's own, and outdated ones */
    LIST_ONE_NAME,
    LIST_KINDS
};

static struct {
    bool are_used;
    enum join_list list;
    unsigned ports[MACHINES_MAX + 1];
    uint64_t fail_until[MACHINES_MAX + 1];
} names;

struct address {
    char text[sizeof machines[0].address];
};

void names_start(void) {
    names.are_used = true;
    names.list = (enum join_list)chance_below(LIST_KINDS);
}

bool names_are_used(void) {
    return names.are_used;
}

static struct address address_of(unsigned number, unsigned port, bool by_name) {
    struct address address;

    snprintf(address.text, sizeof address.text, by_name ? "n%u.example:%u" : "10.0.0.%u:%u", number,
             port);
    return address;
}

static bool advertises_name(const struct machine *machine) {
    return names.are_used && !machine->advertises_ip;
}

/* The machine's other address: its IP address if it advertises its name, and vice versa. */
static struct address alias_of(const struct machine *machine) {
    return address_of(machine->number, names.ports[machine->number], !advertises_name(machine));
}

void names_get_alias(const struct machine *machine, char ret[static ADDRESS_MAX + 1]) {
    strcpy(ret, alias_of(machine).text);
}

void names_set_address(struct machine *machine, unsigned port) {
    names.ports[machine->number] = port;
    strcpy(machine->address, address_of(machine->number, port, advertises_name(machine)).text);
}

static void append(char *list, size_t size, const char *address) {
    snprintf(list + strlen(list), size - strlen(list), "%s ", address);
}

void names_list_others(const struct machine *machine, char *ret, size_t size) {
    enum join_list list = machine->lists_all ? LIST_OTHERS : names.list;

    ret[0] = '\0';
    if (list == LIST_ONE_NAME)
        append(ret, size, ALL_MACHINES);
    if (list == LIST_ALIAS_OF_FIRST)
        append(ret, size, alias_of(&machines[1]).text);
    for (unsigned i = 1; i <= machine_count; i++) {
        if (list == LIST_FIRST_ADDRESSES)
            append(ret, size, address_of(i, FIRST_PORT, true).text);
        if (i == machine->number)
            continue;
        if (list == LIST_OTHERS || list == LIST_BOTH_NAMES)
            append(ret, size, machines[i].address);
        if (list == LIST_ALIASES || list == LIST_BOTH_NAMES)
            append(ret, size, alias_of(&machines[i]).text);
    }
}

bool names_resolve(const struct machine *asker, const char *address) {
    return world_now() >= names.fail_until[asker->number] || !strstr(address, ".example:");
}

static struct machine *find_among_all(uint64_t member_id) {
    for (unsigned i = 1; i <= machine_count; i++)
        if (machines[i].node && node_identity(machines[i].node)->member_id == member_id)
            return &machines[i];
    return &machines[chance_between(1, machine_count)];
}

struct machine *names_find(const char *address, uint64_t member_id) {
    if (strcmp(address, ALL_MACHINES) == 0)
        return find_among_all(member_id);
    for (unsigned i = 1; i <= machine_count && names.are_used; i++)
        if (strcmp(alias_of(&machines[i]).text, address) == 0)
            return machine_of_address(machines[i].address);
    return machine_of_address(address);
}

bool names_lead_to(const char *address, const struct machine *machine) {
    return strcmp(address, ALL_MACHINES) == 0 || strcmp(address, machine->address) == 0 ||
           names_find(address, 0) == machine;
}

void names_fail(const struct machine *machine, uint64_t microseconds) {
    record("%s resolves no names for %llu us", machine->name, (unsigned long long)microseconds);
    names.fail_until[machine->number] = world_now() + microseconds;
}

bool names_all_resolve(void) {
    for (unsigned i = 1; i <= machine_count; i++)
        if (world_now() < names.fail_until[i])
            return false;
    return true;
}

void names_heal(void) {
    memset(names.fail_until, 0, sizeof names.fail_until);
}
