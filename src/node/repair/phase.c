/* The phases of a repair and their order (docs/internals/repair.md#phases). */
#include "node/node.h"
#include "node/repair/repair.h"

#define TO(phase) (1u << REPAIR_##phase)

/* The first target in each row is the usual one. */
static const unsigned transitions[REPAIR_PHASE_COUNT] = {
    [REPAIR_HEALTHY] = TO(ASKING),
    /* A member becomes healthy again if the damaged file goes out of use. */
    [REPAIR_ASKING] = TO(CLOSING) | TO(HEALTHY) | TO(RECEIVING),
    /* If the disk is full, each phase that writes returns to an earlier phase. */
    [REPAIR_CLOSING] = TO(STANDING_IN) | TO(ASKING) | TO(VOTING),
    /* Without a grant from the leader, the member resumes if it can. */
    [REPAIR_STANDING_IN] = TO(SETTING_ASIDE) | TO(ASKING) | TO(VOTING),
    /* If no member can serve, a damaged state is better than none. */
    [REPAIR_VOTING] = TO(CLOSING) | TO(ASKING),
    [REPAIR_SETTING_ASIDE] = TO(RECEIVING) | TO(STANDING_IN),
    /* The new files may be damaged too, or the leader may need this member to commit. */
    [REPAIR_RECEIVING] = TO(FINISHING) | TO(ASKING) | TO(VOTING),
    [REPAIR_FINISHING] = TO(HEALTHY) | TO(RECEIVING),
};

enum repair_phase repair_phase_at_start(const struct wanted_repair *wanted,
                                        const struct last_repair *last) {
    if (wanted->request.damage != DAMAGE_NONE)
        return wanted->log_only ? REPAIR_VOTING : REPAIR_STANDING_IN;
    return last_repair_is_unfinished(last) ? REPAIR_RECEIVING : REPAIR_HEALTHY;
}

void repair_enter(struct repair *repair, enum repair_phase phase) {
    check(repair->awaits == REPAIR_AWAITS_NOTHING);
    check(phase == repair->phase || (transitions[repair->phase] & 1u << phase));
    repair->phase = phase;
    if (repair_is_pending(repair))
        check(repair->node->identity.repair.damage != DAMAGE_NONE);
    else
        check(repair_is_receiving(repair) == last_repair_is_unfinished(&repair->last));
}

bool repair_is_pending(const struct repair *repair) {
    return repair->phase != REPAIR_HEALTHY && !repair_is_receiving(repair);
}

bool repair_is_receiving(const struct repair *repair) {
    return repair->phase == REPAIR_RECEIVING || repair->phase == REPAIR_FINISHING;
}

bool node_is_in_repair(const struct node *node) {
    return node->repair->phase != REPAIR_HEALTHY;
}
