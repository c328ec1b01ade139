/*
 * excuses: counts the seeds that pass only because a check makes an exception. Each exception is
 * meant for a rare state, so a batch of seeds fails if it needs many.
 */
#pragma once

#include "figures.h"

/* This seed has needed the exception, one of FIGURE_EXCUSED_... */
void excuses_note(enum figure excuse);
/* Adds them to the seed's figures. */
void excuses_gather(struct figures *figures);
/* Takes the sum of a batch. Prints the reason if it returns false. */
bool excuses_are_rare(const struct figures *sum);
