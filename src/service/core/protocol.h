/* Checks that all members understand a command before it is written to the log. */
#pragma once

#include "service/core/call.h"

bool members_all_speak(const struct service *service, uint32_t protocol);
/* All members understand transactions (proto/command.proto), leases and sessions. */
bool service_has_transactions(const struct service *service);
/* False: they do not, which the call was answered; `what` of it the call needs. */
bool members_understand(struct call *call, const char *what);
/* The same for what came with this version of the peers' protocol. */
bool members_speak(struct call *call, uint32_t protocol, const char *what);
/* The same for the options of a write, which every member has to apply in the same way. */
bool members_understand_options(struct call *call);
