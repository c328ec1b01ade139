/* Messages that do not end the command. For those that do, see core/invocation.h. */
#pragma once

#include <syslog.h>
#include <stdio.h>

#include "base/message_ids.h"

/* The name with which messages begin. */
extern const char *notice_program;

/* Print one line on standard error, without secrets. The format is a string literal. */
void notice(const char *format, ...) __attribute__((format(printf, 1, 2)));
#define warning(...) notice("warning: " __VA_ARGS__)

/* For services. Sends the message to the journal if standard error goes there, and prints it
 * otherwise. The ID is one of base/message_ids.h, or NULL. */
void service_log(int priority, const char *id, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
