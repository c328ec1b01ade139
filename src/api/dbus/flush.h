/* Sends the queued output of a bus connection that is about to be closed. */
#pragma once

#include <stdint.h>
#include <systemd/sd-bus.h>

/* Unlike sd_bus_flush(), this has a timeout, so a bus that does not read cannot block the shutdown.
 * Incoming messages are dropped. */
void bus_flush(sd_bus *connection, uint64_t timeout_ms);
