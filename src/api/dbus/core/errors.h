/* Failures as D-Bus errors: org.raftkv1.Error.<name of the code>, with a sentence. */
#pragma once

#include <stdbool.h>
#include <systemd/sd-bus.h>

#include "base/error.h"
#include "proto/unpack.h"

/* The answer to a call that says a failure, and whether the outcome is unknown. Negative errno. */
int failure_answer(sd_bus_message *call, const struct failure *failure, sd_bus_message **ret);
/* The same with the error of a Response. */
int error_answer(sd_bus_message *call, const Raftkv__V1__Error *error, sd_bus_message **ret);
/* Appends its name and its message ("ss"). Negative errno. */
int error_append(sd_bus_message *message, const Raftkv__V1__Error *error);
