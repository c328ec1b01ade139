/*
 * LogWrites=: tells the administrator who has changed a key.
 *
 * The member that proposed an entry logs the changes that the state machine reports for that entry.
 * These are the same changes that a watch gets. No change is logged twice: a failed condition or a
 * retry in a session causes no changes, and only one member knows the author (core/authors.h).
 *
 * The state machine does not list all keys of a large range delete, or of a very large batch. The
 * keys of such a revision are read from the history afterwards, in slices.
 */
#pragma once

#include "service/service.h"

/* Sets the prefixes of the keys to log, separated by single spaces. The text is copied. "" turns
 * the log off. */
void service_set_logged_prefixes(struct service *service, const char *prefixes);

/* ---- hooks of struct feature ---- */

void write_log_applied(struct service *service, const struct service_batch *batch);
uint64_t write_log_deadline(const struct service *service);
void write_log_tick(struct service *service);
bool write_log_delays_stop(const struct service *service);
void write_log_deinit(struct service *service);
