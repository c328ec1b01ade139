#include "daemon/start_check.h"

#include <stdcountof.h>

#include "api/dbus/bus.h"
#include "base/cleanup.h"
#include "daemon/ports/metrics_port.h"
#include "net/listen.h"
#include "store/fs/directory.h"

enum { BUS_TIMEOUT_MS = 500 };

static int check_ports(const struct options *options, struct failure *failure) {
    _cleanup_free_ char *metrics = metrics_port_urls(options->listen_metrics);
    const char *const lists[] = {
        options->listen_peers,
        options->clients_on_etcd_port ? "" : options->listen_clients,
        options->listen_etcd,
        metrics,
    };

    return listen_check(lists, countof(lists), failure);
}

int start_check(const struct daemon_start *start, struct failure *failure) {
    const struct bus_options bus = {.address = start->bus, .name = start->options->name};
    int r = check_ports(start->options, failure);

    if (r == 0 && start->bus && start->bus_required)
        r = bus_check(&bus, BUS_TIMEOUT_MS, failure);
    if (r == 0)
        return 0;
    /* If the node already runs, that is the cause, and the taken port only a symptom. */
    return directory_check_available(start->options->data_directory, failure) ?: r;
}
