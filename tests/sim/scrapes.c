#include "scrapes.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "machine.h"
#include "model_times.h"
#include "proto/health.h"
#include "service/cluster/shared_settings.h"
#include "service/monitor/probes.h"

enum { SLOW_REQUEST_MS = 5000 };

static struct {
    struct scrape scrape; /* in flight while `done` is set */
    uint64_t due;         /* on the machine's clock */
} scrapes[MACHINES_MAX + 1];

void scrapes_prepare(struct machine *machine) {
    char text[64];

    snprintf(text, sizeof text, "AllowJoin=ask HistorySec=%us", (unsigned)machine->number);
    service_set_shared_settings(node_service(machine->node), text);
}

static void scraped(struct scrape *scrape, const char *text) {
    must(strstr(text, "\nraftkv_has_leader "), "a scrape lacks raftkv_has_leader");
    /* If the metrics show one tolerated failure, several members have answered. The setting in
     * which they differ must then be counted. */
    must(!strstr(text, "\nraftkv_tolerated_failures 1\n") ||
             strstr(text, "\nraftkv_differing_settings 1\n"),
         "a scrape does not count the one setting that differs");
    scrape->done = NULL;
}

/* Judges the statuses of two machines as if they had arrived at the same instant. */
static void check_clocks(const struct machine *a, const struct machine *b) {
    enum { NEAR_MS = 50 * 1000, FAR_MS = 70 * 1000 };
    int64_t apart = llabs(a->host.wall_clock_error - b->host.wall_clock_error);
    Raftkv__V1__MemberStatus *members[] = {service_local_status(node_service(a->node)),
                                           service_local_status(node_service(b->node))};
    Raftkv__V1__StatusResponse status = {.self = members[0], .members = members, .n_members = 2};
    Raftkv__V1__Health *health = health_judge(&status, 0);
    bool is_named = false;

    for (size_t i = 0; i < health->n_problems; i++)
        is_named |= strstr(health->problems[i], "the clock of") != NULL;
    must(is_named || apart < FAR_MS, "the health does not name a wrong clock");
    must(!is_named || apart > NEAR_MS, "the health names a clock that is right");
    raftkv__v1__health__free_unpacked(health, NULL);
    raftkv__v1__member_status__free_unpacked(members[0], NULL);
    raftkv__v1__member_status__free_unpacked(members[1], NULL);
}

void scrapes_begin(struct machine *machine) {
    struct scrape *scrape = &scrapes[machine->number].scrape;

    if (!machine_up(machine) || scrape->done)
        return;
    if (model_times_enabled() && machine_up(&machines[1]))
        check_clocks(machine, &machines[1]);
    scrape->done = scraped;
    scrapes[machine->number].due = machine_clock(machine) + SCRAPE_WAIT_MS;
    service_set_slow_threshold(node_service(machine->node), SLOW_REQUEST_MS);
    service_scrape(node_service(machine->node), scrape);
    machine_turn(machine);
}

void scrapes_check(struct machine *machine) {
    must(!scrapes[machine->number].scrape.done || machine->dying_of ||
             machine_clock(machine) < scrapes[machine->number].due,
         "%s does not answer a scrape in time", machine->name);
}

void scrapes_lose(struct machine *machine) {
    struct scrape *scrape = &scrapes[machine->number].scrape;

    if (scrape->done)
        service_cancel_scrape(scrape);
    scrape->done = NULL;
}
