/* units: starts and stops units through systemd's D-Bus API; see org.freedesktop.systemd1(5). */
#pragma once

#include <systemd/sd-bus.h>

#include "base/error.h"

/*
 * Enables a unit, starts or restarts it, and waits until it is active. Root uses the system's
 * service manager, and other users their own. Returns 0, ERROR_NOT_FOUND if there is no such
 * manager or it lacks the unit, or ERROR_UNAVAILABLE.
 */
[[nodiscard]] int unit_enable_and_start(const char *unit, bool restart, struct failure *failure);
/* Queues a restart of the unit, and does not wait for it. Returns 0 or ERROR_UNAVAILABLE. */
[[nodiscard]] int unit_restart_later(sd_bus *bus, const char *unit, struct failure *failure);
/* Disables and stops a unit. Returns as unit_enable_and_start() does, and also ERROR_NOT_FOUND if
 * the unit is neither enabled nor active. */
[[nodiscard]] int unit_disable_and_stop(const char *unit, struct failure *failure);
/* Whether the unit starts at boot. False without systemd. */
bool unit_is_enabled(const char *unit);
/* Whether systemd manages this machine. */
bool units_are_available(void);

/* Connects to the caller's service manager. Returns a negative errno on failure. */
[[nodiscard]] int units_open_manager(sd_bus **ret);
/* Stops a unit, and waits for that. Returns false if it was not active, or cannot be stopped. */
bool unit_stop_if_active(sd_bus *bus, const char *unit);
/* Whether a property such as ActiveState has this value. */
bool unit_has_state(sd_bus *bus, const char *unit, const char *property, const char *wanted);
