/* Tells the user how far an import got when an error or a signal stops it. */
#pragma once

#include <stdint.h>

/* Records that the first `written` keys are done, and that the next `in_flight` may be. */
void import_report_update(uint64_t written, uint64_t in_flight);

/* The recorded state as a line for standard error. */
const char *import_report_text(void);

/* From now on, SIGINT, SIGTERM and SIGHUP print that line before they end the process. Signals that
 * are ignored stay ignored. Call import_report_update() first. */
void import_report_on_signals(void);
