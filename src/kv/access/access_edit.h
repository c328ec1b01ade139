/* Changes one part of a user or role. Private to src/kv. */
#pragma once

#include "kv/core/writer.h"

/* Applies the request, and sets result->access. Sets result->existed if the request has revoked
 * something. Returns the errors of access_write() and those described at EditAccessRequest. After
 * an error, the caller undoes the command. */
[[nodiscard]] int access_edit(const struct writer *writer,
                              const Raftkv__V1__EditAccessRequest *request,
                              struct kv_result *result);
