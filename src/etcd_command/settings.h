/*
 * etcd_command: raftkv-etcd, which translates etcd's flags, variables and configuration file into a
 * raftkv.conf, and then becomes raftkvd. It never serves a request, and never changes data on which
 * etcd has run. It may use base, config, store, offline, backup, the daemon's log sink and start
 * timeout, libyaml, json-c, and the client's password prompt, progress line and output files.
 *
 * This file holds the values of the settings. Functions that take a `struct failure` return 0 or
 * ERROR_INVALID_ARGUMENT.
 */
#pragma once

#include <stdint.h>

#include "base/error.h"
#include "base/memory.h"
#include "etcd_command/table.h"

struct setting_value {
    char *text;     /* NULL: not given */
    int64_t number; /* the parsed boolean, integer, or duration in nanoseconds */
    char *origin;   /* for messages: "--name", "ETCD_NAME" or "FILE:LINE: name" */
    bool is_twin;
};

/* A log message. It is kept for later, because nothing can be logged until the settings for logging
 * are known. */
struct note {
    int priority;
    char *text;
};

struct settings {
    struct setting_value values[SETTINGS_MAX]; /* in the order of the table */
    struct note *notes;
    size_t notes_count;
};

void settings_deinit(struct settings *settings);

/* Parses and stores a value, replacing an earlier one. An empty text selects the default. */
[[nodiscard]] int settings_set(struct settings *settings, const char *name, const char *text,
                               const char *origin, struct failure *failure);

/* In the following functions, `name` must be a setting in the table (table.h). */
/* Replaces the value of a text or list setting, but keeps its origin. */
void settings_replace(struct settings *settings, const char *name, const char *text);
bool settings_has(const struct settings *settings, const char *name);
/* Whether the setting is given, with a value other than its default. */
bool settings_differs(const struct settings *settings, const char *name);
/* Returns the setting's value, or its default if it is not given. Never returns NULL. */
const char *settings_text(const struct settings *settings, const char *name);
int64_t settings_number(const struct settings *settings, const char *name);
/* Sets `failure` to the message "ORIGIN: ...", where ORIGIN says where the setting was given.
 * Returns ERROR_INVALID_ARGUMENT. */
[[nodiscard]] int settings_refuse(const struct settings *settings, const char *name,
                                  struct failure *failure, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* If the setting is given, adds the log message "ORIGIN has no effect: REASON." */
void settings_ignore(struct settings *settings, const char *name, const char *reason);
/* Adds the log message "ORIGIN: ...". */
void settings_remark(struct settings *settings, const char *name, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

void settings_note(struct settings *settings, int priority, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Returns the next entry of a comma-separated list, without the blanks around it, and advances
 * *list. This modifies the string. Skips empty entries, and returns NULL at the end. */
char *list_next(char **list);
