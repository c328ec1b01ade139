#include "net/peer/liveness.h"

enum { GRACE_MS = 500 }; /* the wait for a receipt, before and after the probe */

void liveness_confirm(struct liveness *liveness, uint64_t now) {
    *liveness = (struct liveness){LIVENESS_CONFIRMED, now};
}

void liveness_note_reaction(struct liveness *liveness, uint64_t now) {
    *liveness = (struct liveness){LIVENESS_OVERTAKEN, now};
}

void liveness_end_probe(struct liveness *liveness, uint64_t now) {
    if (liveness->state == LIVENESS_PROBING)
        *liveness = (struct liveness){LIVENESS_PINGED, now};
}

enum liveness_step liveness_next(struct liveness *liveness, uint64_t now) {
    uint64_t waited = now - liveness->since;

    if (liveness->state == LIVENESS_CONFIRMED && waited >= PING_AFTER_MS) {
        *liveness = (struct liveness){LIVENESS_PINGED, now};
        return LIVENESS_SEND_PING;
    }
    if (liveness->state == LIVENESS_PINGED && waited >= GRACE_MS) {
        *liveness = (struct liveness){LIVENESS_PROBING, now};
        return LIVENESS_START_PROBE;
    }
    if (liveness->state == LIVENESS_OVERTAKEN && waited >= GRACE_MS)
        return LIVENESS_GIVE_UP;
    return LIVENESS_WAIT;
}
