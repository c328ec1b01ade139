#include "service/monitor/user_loads.h"

#include <search.h>
#include <string.h>

#include "base/check.h"
#include "base/without_const.h"
#include "proto/copy.h"
#include "service/core/core.h"

static int compare_names(const void *first, const void *second) {
    const Raftkv__V1__UserLoad *a = first, *b = second;

    return strcmp(a->user, b->user);
}

static Raftkv__V1__UserLoad *find_row(const struct user_loads *loads, const char *user) {
    const Raftkv__V1__UserLoad wanted = {.user = without_const(user)};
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
    Raftkv__V1__UserLoad *row = find_row(loads, load->user);

    if (!row) {
        row = message_copy(&load->base);
        check(tsearch(row, &loads->by_name, compare_names));
        loads->rows = xrealloc(loads->rows, (loads->count + 1) * sizeof *loads->rows);
        loads->rows[loads->count++] = row;
        return;
    }
    row->cost_microseconds += load->cost_microseconds;
    row->requests += load->requests;
    row->received_bytes += load->received_bytes;
    row->read_bytes += load->read_bytes;
    row->refused_writes += load->refused_writes;
    row->connections += load->connections;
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
}

static int compare_costs(const void *first, const void *second) {
    const Raftkv__V1__UserLoad *a = *(Raftkv__V1__UserLoad *const *)first;
    const Raftkv__V1__UserLoad *b = *(Raftkv__V1__UserLoad *const *)second;

    if (a->cost_microseconds != b->cost_microseconds)
        return a->cost_microseconds > b->cost_microseconds ? -1 : 1;
    return compare_names(a, b);
}

void user_loads_sort(struct user_loads *loads) {
    if (loads->count > 0)
        qsort(loads->rows, loads->count, sizeof *loads->rows, compare_costs);
}

uint64_t user_loads_cost(const struct user_loads *loads, const char *user) {
    const Raftkv__V1__UserLoad *row = find_row(loads, user);

    return row ? row->cost_microseconds : 0;
}
