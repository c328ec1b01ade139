#include "service/monitor/user_loads.h"

#include <search.h>
#include <string.h>
#include <sys/param.h>

#include "base/check.h"
#include "base/without_const.h"
#include "proto/copy.h"
#include "service/core/core.h"

static int compare_names(const void *first, const void *second) {
    const Raftkv__V1__UserLoad *a = first, *b = second;

    return strcmp(a->user, b->user) ?: strcmp(a->address, b->address);
}

static Raftkv__V1__UserLoad *find_row(const struct user_loads *loads, const char *user,
                                      const char *address) {
    const Raftkv__V1__UserLoad wanted = {.user = without_const(user),
                                         .address = without_const(address)};
    Raftkv__V1__UserLoad **found = tfind(&wanted, &loads->by_name, compare_names);

    return found ? *found : NULL;
}

static void free_row(void *row) {
    raftkv__v1__user_load__free_unpacked(row, NULL);
}

void user_loads_deinit(struct user_loads *loads) {
    tdestroy(loads->by_name, free_row);
    free(loads->rows);
}

void user_loads_add(struct user_loads *loads, const Raftkv__V1__UserLoad *load) {
    Raftkv__V1__UserLoad *row = find_row(loads, load->user, load->address);

    if (!row) {
        row = message_copy(&load->base);
        check(tsearch(row, &loads->by_name, compare_names));
        loads->rows = xrealloc(loads->rows, (loads->count + 1) * sizeof *loads->rows);
        loads->rows[loads->count++] = row;
        loads->user_count += !row->address[0];
        return;
    }
    row->cost_microseconds += load->cost_microseconds;
    row->requests += load->requests;
    row->received_bytes += load->received_bytes;
    row->read_bytes += load->read_bytes;
    row->refused_writes += load->refused_writes;
    row->connections += load->connections;
    row->address_cost_microseconds += load->address_cost_microseconds;
}

static void add_machine(struct user_loads *loads, const struct service *service,
                        struct user_load *machine, uint64_t now) {
    Raftkv__V1__UserLoad load;
    struct load_source *source = &machine->source;
    _cleanup_free_ char *local = NULL;

    if (source->is_local)
        local = xasprintf("%s on %s", source->address[0] ? source->address : "D-Bus",
                          service_receiver_name(service, source->member));
    raftkv__v1__user_load__init(&load);
    load.user = machine->name;
    load.address = local ?: source->address;
    load.address_cost_microseconds = load_microseconds(load_recent(machine, now).work);
    if (load.address_cost_microseconds > 0)
        user_loads_add(loads, &load);
}

void user_loads_add_own(struct user_loads *loads, struct service *service) {
    uint64_t now = service->host->now(service->host);

    for (size_t i = 0; i < LOAD_USERS_MAX; i++) {
        Raftkv__V1__UserLoad load;
        struct user_load *user = service->loads.users[i];
        struct load_counts recent;

        if (!user)
            continue;
        recent = load_recent(user, now);
        raftkv__v1__user_load__init(&load);
        load.user = user->name;
        load.cost_microseconds = load_microseconds(recent.work);
        load.requests = recent.requests;
        load.received_bytes = recent.received_bytes;
        load.read_bytes = recent.read_bytes;
        load.refused_writes = recent.refused_writes;
        load.connections = user->connections;
        if (recent.work > 0 || user->connections > 0)
            user_loads_add(loads, &load);
    }
    for (size_t i = 0; i < LOAD_USERS_MAX; i++)
        if (service->loads.machines[i])
            add_machine(loads, service, service->loads.machines[i], now);
}

static int compare_costs(const void *first, const void *second) {
    const Raftkv__V1__UserLoad *a = *(Raftkv__V1__UserLoad *const *)first;
    const Raftkv__V1__UserLoad *b = *(Raftkv__V1__UserLoad *const *)second;

    if (!a->address[0] != !b->address[0])
        return a->address[0] ? 1 : -1;
    if (a->cost_microseconds != b->cost_microseconds)
        return a->cost_microseconds > b->cost_microseconds ? -1 : 1;
    if (a->address_cost_microseconds != b->address_cost_microseconds)
        return a->address_cost_microseconds > b->address_cost_microseconds ? -1 : 1;
    return compare_names(a, b);
}

void user_loads_sort(struct user_loads *loads) {
    if (loads->count > 0)
        qsort(loads->rows, loads->count, sizeof *loads->rows, compare_costs);
}

Raftkv__V1__UserLoad *user_loads_summarize(const struct user_loads *loads) {
    Raftkv__V1__UserLoad *users = xcalloc(loads->user_count, sizeof *users);

    for (size_t i = 0; i < loads->user_count; i++)
        users[i] = *loads->rows[i];
    for (size_t i = loads->user_count; i < loads->count; i++) {
        const Raftkv__V1__UserLoad *machine = loads->rows[i],
                                   *row = find_row(loads, machine->user, "");
        Raftkv__V1__UserLoad **place, *user;

        if (!row)
            continue;
        place = bsearch(&row, loads->rows, loads->user_count, sizeof *loads->rows, compare_costs);
        user = &users[place - loads->rows];
        if (user->address[0])
            continue;
        user->address = machine->address;
        /* Cap the machine's cost at its user's: the minute that is measured for the machine may
         * start a few seconds earlier. */
        user->address_cost_microseconds =
            MIN(machine->address_cost_microseconds, user->cost_microseconds);
    }
    return users;
}

uint64_t user_loads_cost(const struct user_loads *loads, const char *user) {
    const Raftkv__V1__UserLoad *row = find_row(loads, user, "");

    return row ? row->cost_microseconds : 0;
}
