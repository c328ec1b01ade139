/*
 * liveness: decides whether the member's process still receives what is sent on an outgoing link.
 * TCP cannot tell, because a proxy or a tunnel acknowledges data even if its other connection is
 * gone.
 *
 * 1. The receiver of a link sends a receipt when bytes arrive, at most every RECEIPT_MS. If no
 *    receipt has come for longer than that, the link may just be idle, so the sender sends a ping.
 * 2. If that brings no receipt, the link is dead, or the member is paused or busy. A probe, on a
 *    new connection, distinguishes these cases: only a paused or busy member leaves the probe
 *    waiting.
 * 3. If the probe is answered or rejected, and the receipt is still missing, the link is dead.
 *
 * This file only decides; link_check.c and the simulator do the sending. Times are in milliseconds.
 */
#pragma once

#include <stdint.h>

enum {
    RECEIPT_MS = 2000,
    PING_AFTER_MS = RECEIPT_MS + 100, /* has a margin, because the receiver uses its own clock */
    /* An incoming link that has been silent for this long has missed a ping. */
    PING_OVERDUE_MS = RECEIPT_MS + 1000,
};

enum liveness_state {
    LIVENESS_UNCHECKED, /* the link is not up */
    LIVENESS_CONFIRMED,
    LIVENESS_PINGED,
    LIVENESS_PROBING,
    LIVENESS_OVERTAKEN, /* the probe was answered or rejected, but no receipt has come */
};

struct liveness {
    enum liveness_state state;
    uint64_t since;
};

enum liveness_step { LIVENESS_WAIT, LIVENESS_SEND_PING, LIVENESS_START_PROBE, LIVENESS_GIVE_UP };

/* Records a receipt or a welcome. The caller cancels the probe. */
void liveness_confirm(struct liveness *liveness, uint64_t now);
/* Records that the probe was answered, or that its connection was refused or closed. */
void liveness_note_reaction(struct liveness *liveness, uint64_t now);
/* Records that the probe has ended, whether or not liveness_note_reaction() was called for it. */
void liveness_end_probe(struct liveness *liveness, uint64_t now);
/* What the caller must do now. Call it several times a second. */
enum liveness_step liveness_next(struct liveness *liveness, uint64_t now);
