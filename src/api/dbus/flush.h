/* flush: what still waits to be sent on a bus connection that is about to be closed. */
#pragma once

#include <stdint.h>
#include <systemd/sd-bus.h>

/* Sends it for at most so long: other than with sd_bus_flush(), a bus that does not read keeps
 * nobody from ending. What comes in meanwhile is dropped. */
void bus_flush(sd_bus *connection, uint64_t timeout_ms);
