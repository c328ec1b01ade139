/* Messages of the commands that run as services. */
#pragma once

#include <syslog.h>

#include "base/message_ids.h"

/* Sends the message to the journal if standard error goes there, and prints it otherwise. The ID is
 * one of base/message_ids.h, or NULL. */
void service_log(int priority, const char *id, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
