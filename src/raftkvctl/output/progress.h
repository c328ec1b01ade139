/*
 * The progress line on standard error. Commands record what they are doing, and a thread draws it
 * once that has lasted two seconds, so the line advances while a command blocks. Output to stdout
 * or stderr erases the line and restarts the delay. Nothing happens unless stderr is a terminal.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "proto/unpack.h"

/* Call once, before any output. It may replace stdout and stderr until the process exits. */
void progress_init(void);
bool progress_is_enabled(void);
/* Ends the line for good, because another program takes over the terminal. */
void progress_disable(void);

/* Starts or updates the task. `total` is 0 if unknown. The strings are copied and escaped. */
void progress_count(const char *phase, uint64_t done, uint64_t total, const char *unit);
/* The same for a task without numbers. */
void progress_phase(const char *phase);
/* The same without the delay, for work that is expected to be long. */
void progress_show_bytes(const char *phase, uint64_t done, uint64_t total);
void progress_show_operation(const Raftkv__V1__Operation *operation);

/* Marks the start and end of a request, which is shown even without a task. */
void progress_set_waiting(bool waiting);
/* Runs on the drawing thread while a request is slow. Returns a static explanation, or NULL. */
typedef const char *progress_probe(void *data);
void progress_set_probe(progress_probe *probe, void *data);

/* Ends the task, erases the line and joins the thread. Required before fork() or a prompt. */
void progress_end(void);
