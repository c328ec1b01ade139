/*
 * advice: checks that nodes raise no false alarms. Unless a disk was damaged or restored from an
 * image, no node may report damage or a restore, or advise giving up writes or stopping a working
 * member. The check covers alarms and the journal, in random seeds and in scenarios.
 */
#pragma once

#include "base/journal.h"
#include "machine.h"

enum excuse {
    EXCUSE_DAMAGE = 1 << 0,      /* a disk was corrupted or wiped, or has returned an error */
    EXCUSE_IMAGE = 1 << 1,       /* an earlier content of a disk was restored */
    EXCUSE_SECOND_NODE = 1 << 2, /* a copy or a second cluster may run under a member's name */
    EXCUSE_STRAY = 1 << 3, /* an old message arrives after newer ones, unlike on a real link */
};

/* From now on, any node may report what these excuses explain. */
void advice_excuse(unsigned excuses);
/* Ends excuses that advice_excuse() gave for the current event only. */
void advice_withdraw(unsigned excuses);
/* Checks each message of the journal from now on, and adds it to the trace. */
void advice_watch_journal(void);
/* Passes each journal message to `reader` too, unless the message's machine has crashed. */
void advice_share_journal(journal_sink reader);
/* Checks the machine's alarms. Call it after each event that touched the machine. */
void advice_check_alarms(const struct machine *machine);
