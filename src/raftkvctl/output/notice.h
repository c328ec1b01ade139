/* Messages that do not end the command. For those that do, see core/invocation.h. */
#pragma once

#include <stdio.h>
#include <syslog.h>

#include "base/message_ids.h"

/* The program's name, with which each message begins. */
extern const char *notice_program;

/* Print one line on standard error, without secrets. The format is a string literal. */
void notice(const char *format, ...) __attribute__((format(printf, 1, 2)));
#define warning(...) notice("warning: " __VA_ARGS__)

/* A warning that a part of the job is left out. The command goes on, and instead of 0 its exit
 * status is EXIT_STATUS_INCOMPLETE. */
#define shortfall(...) (notice_has_shortfall = true, warning(__VA_ARGS__))
extern bool notice_has_shortfall;

/* Logs a message of a command that runs as a service. The message goes to the journal if standard
 * error is connected to it, and is printed otherwise. `id` is from base/message_ids.h, or NULL. */
void service_log(int priority, const char *id, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
