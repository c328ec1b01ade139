/* How to reach systemd's D-Bus API; see org.freedesktop.systemd1(5). */
#pragma once

#include <systemd/sd-bus.h>

#include "base/memory.h"

#define SYSTEMD "org.freedesktop.systemd1"
#define UNIT_PATHS "/org/freedesktop/systemd1/unit"
#define MANAGER SYSTEMD, "/org/freedesktop/systemd1", SYSTEMD ".Manager"

/* Connects directly to the system's systemd, without a D-Bus daemon, as systemctl does for root.
 * Such a connection receives all of systemd's signals. Returns a negative errno on failure. */
static inline int systemd_open_private(sd_bus **ret) {
    _cleanup_(sd_bus_unrefp) sd_bus *bus = NULL;
    int r = sd_bus_new(&bus);

    if (r >= 0)
        r = sd_bus_set_address(bus, "unix:path=/run/systemd/private");
    if (r >= 0)
        r = sd_bus_start(bus);
    if (r >= 0)
        *ret = TAKE(bus);
    return r;
}
