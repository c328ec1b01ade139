/* Checks that all members understand a command before it is written to the log. */
#pragma once

#include "service/core/call.h"

/* Returns service_members_speak(). If that is false, fails the call with an error that names the
 * feature `what`, in the plural. */
bool call_require_protocol(struct call *call, uint32_t protocol, const char *what);
