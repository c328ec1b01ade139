/* How the daemon, which owns the links, tells the service why one has failed. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct service;

/* Notes whether TLS was the cause of the last failure to reach a member, for the status. */
void service_note_link_failure(struct service *service, uint64_t member_id, bool is_of_tls);
