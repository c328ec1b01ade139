#include "scrapes.h"

#include <stdio.h>
#include <string.h>

#include "machine.h"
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

void scrapes_begin(struct machine *machine) {
    struct scrape *scrape = &scrapes[machine->number].scrape;

    if (!machine_up(machine) || scrape->done)
        return;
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
