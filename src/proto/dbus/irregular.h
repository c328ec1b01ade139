/* Converts the results of the D-Bus methods whose replies the table of methods cannot describe. See
 * `append` and `read` in struct mapped_method. */
#pragma once

#include "proto/dbus/mapping.h"

/* These refuse binary data, with a failure that names the ...Bytes method to call instead. */
[[nodiscard]] int append_text_value(sd_bus_message *reply, const struct mapped_method *method,
                                    const Raftkv__V1__Response *response, struct failure *failure);
[[nodiscard]] int append_text_list(sd_bus_message *reply, const struct mapped_method *method,
                                   const Raftkv__V1__Response *response, struct failure *failure);

/* For GetStatus, in append.c and read.c. A node that has no members returns its own status. */
[[nodiscard]] int append_statuses(sd_bus_message *reply, const struct mapped_method *method,
                                  const Raftkv__V1__Response *response, struct failure *failure);
[[nodiscard]] int read_statuses(sd_bus_message *reply, Raftkv__V1__Response *response);

/* These convert statistics to and from an a{sv} that is keyed by their names. Units and
 * descriptions are not sent. */
[[nodiscard]] int append_statistics(sd_bus_message *reply, const struct mapped_method *method,
                                    const Raftkv__V1__Response *response, struct failure *failure);
[[nodiscard]] int read_statistics(sd_bus_message *reply, Raftkv__V1__Response *response);
