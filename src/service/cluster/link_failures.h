/* How the daemon, which owns the links, tells the service why one has failed. */
#pragma once

#include <stdint.h>

struct failure;
struct service;

/* Notes the cause of the last failure to reach a member, for the status. */
void service_note_link_failure(struct service *service, uint64_t member_id,
                               const struct failure *failure);
