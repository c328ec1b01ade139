/* The results of the methods of org.raftkv1.KV that answer text. What is not text is refused with a
 * failure that names the method to call instead, and of a list where to go on. */
#pragma once

#include <systemd/sd-bus.h>

#include "base/error.h"
#include "proto/unpack.h"

/* Appends the value of a get, or the items of a list, and what comes behind them. Negative errno,
 * or ERROR_INVALID_ARGUMENT. */
int kv_write_text_value(sd_bus_message *reply, const Raftkv__V1__Response *response,
                        const char *instead, struct failure *failure);
int kv_write_text_list(sd_bus_message *reply, const Raftkv__V1__Response *response,
                       const char *instead, struct failure *failure);
