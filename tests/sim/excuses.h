/*
 * excuses: counts the seeds that pass only because a check makes an exception. Each exception is
 * meant for a rare state, so a batch of seeds fails if it needs many.
 */
#pragma once

#include "figures.h"

/* Records that the current seed needed an exception, one of the FIGURE_EXCUSED_ values. */
void excuses_note(enum figure excuse);
/* Adds the exceptions that the current seed needed to its figures. */
void excuses_gather(struct figures *figures);
/* Whether few enough seeds of a batch needed an exception. `sum` has the batch's total figures.
 * Prints the reason if it returns false. */
bool excuses_are_rare(const struct figures *sum);
