#include "api/dbus/flush.h"

#include <poll.h>

#include "base/clock.h"

static int drop(sd_bus_message *, void *, sd_bus_error *) {
    return 1;
}

static bool has_output(sd_bus *connection) {
    int events = sd_bus_get_events(connection);

    return events >= 0 && (events & POLLOUT);
}

void bus_flush(sd_bus *connection, uint64_t timeout_ms) {
    uint64_t now = clock_ms(CLOCK_MONOTONIC), end = now + timeout_ms;

    if (!has_output(connection) || sd_bus_add_filter(connection, NULL, drop, NULL) < 0)
        return;
    for (; has_output(connection) && now < end; now = clock_ms(CLOCK_MONOTONIC)) {
        struct pollfd pollfd = {.fd = sd_bus_get_fd(connection), .events = POLLOUT};

        if (poll(&pollfd, 1, (int)(end - now)) != 1 || pollfd.revents != POLLOUT ||
            sd_bus_process(connection, NULL) < 0)
            return;
    }
}
