/* Changes one part of a user or role. Private to src/kv. */
#pragma once

#include "kv/core/writer.h"

/* Sets result->access, and result->existed if it revoked something. Returns the errors of
 * access_write() and of EditAccessRequest; the caller then undoes the command. */
int access_edit(const struct writer *writer, const Raftkv__V1__EditAccessRequest *request,
                struct kv_result *result);
