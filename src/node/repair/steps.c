/*
 * Notices damage while the node runs, and chooses the next step in each phase of a repair.
 *
 * If the other members are restored from disk images during a repair, they may forget that a
 * successor has replaced the damaged member. They then refuse the successor as out of date, or
 * expect another id under its name, and send it no data. If that lasts for ten election timeouts
 * after its start, the successor returns to the phase ASKING. If the leader lists it and accepts
 * its links, it only has to wait for its data. Otherwise the leader replaces it with another
 * successor, under the usual conditions. The original member's files stay in the directory
 * `damaged`.
 */
#include <sys/param.h>

#include "base/released_phrases.h"
#include "node/forming/forming.h"
#include "node/node.h"
#include "node/peers/peers.h"
#include "node/repair/repair.h"
#include "node/storage/storage.h"
#include "node/transfer/transfer.h"
#include "proto/requests.h"
#include "service/condition.h"

/* ---- finding damage ---- */

static bool has_lost_directory(const struct node *node) {
    return node->repair_policy == REPAIR_EMPTY && node->identity.cluster_id == 0 &&
           second_cluster_expected_by(node) != 0 && node->peers->second.is_missed &&
           !node->forming->restored.present && !last_repair_is_unfinished(&node->repair->last);
}

/* Whether this node is an empty successor that the cluster does not accept: the others refuse it,
 * or they expect another member id at its address. Both can happen after a restore of disk images.
 * A lagging follower also expects another id, so this function first gives the leader time to send
 * entries. */
static bool is_abandoned_successor(const struct node *node) {
    const struct announcement *announcement = &node->peers->announcement;

    if (node->repair_policy == REPAIR_NO)
        return false;
    if (node->identity.cluster_id != 0 || !last_repair_is_unfinished(&node->repair->last))
        return false; /* this node is not an empty successor */
    if (!node->peers->rollback.is_refused && second_cluster_expected_by(node) == 0)
        return false; /* no member objects to it */
    return node_now(node) >= announcement->begun + announcement->patience;
}

static enum damage find_damage(const struct node *node, const char **ret_cause) {
    const struct scrub_status *scrub = &node->storage->scrubbing.status;

    if (rollback_is_outdated(node) || is_abandoned_successor(node)) {
        *ret_cause = CAUSE_OUTDATED;
        return DAMAGE_MEMBER;
    }
    if (has_lost_directory(node)) {
        *ret_cause = CAUSE_EMPTY_DIRECTORY;
        return DAMAGE_MEMBER;
    }
    if (node->repair_policy == REPAIR_NO || node->identity.cluster_id == 0)
        return DAMAGE_NONE;
    if (scrub->lost != DAMAGE_NONE) {
        *ret_cause = scrub->damage;
        return scrub->lost;
    }
    *ret_cause = service_refuses(node->service, USE_AS_SOURCE);
    return *ret_cause && !last_repair_is_unfinished(&node->repair->last) ? DAMAGE_STATE
                                                                         : DAMAGE_NONE;
}

static void update_request(struct node *node) {
    const char *cause = NULL;
    struct repair_request request = {
        .damage = find_damage(node, &cause),
        .cluster_id = node->identity.cluster_id,
        .member_id = node->identity.member_id,
        .is_empty = !rollback_is_outdated(node) && has_lost_directory(node),
    };

    if (request.damage == DAMAGE_NONE ||
        !(rollback_is_outdated(node) || node_can_spare(node, request.member_id))) {
        node->identity.repair = (struct repair_request){0};
        repair_enter(node->repair, last_repair_is_unfinished(&node->repair->last) ? REPAIR_RECEIVING
                                                                                  : REPAIR_HEALTHY);
    } else if (request.damage != node->identity.repair.damage ||
               request.cluster_id != node->identity.repair.cluster_id) {
        repair_set_text(request.cause, cause);
        repair_request(node, &request);
        repair_enter(node->repair, REPAIR_ASKING);
    }
}

/* ---- finishing ---- */

static void alarm_cleared(void *data, const Raftkv__V1__Response *response) {
    struct repair *repair = data;

    repair->awaits = REPAIR_AWAITS_NOTHING;
    if (!response->error)
        repair->cleared = response->update_members->revision;
}

/* Asks the cluster to clear this member's alarm "data-differs". The alarm is replicated, so the
 * fresh state has it too. */
static void clear_alarm(struct node *node) {
    Raftkv__V1__UpdateMembersRequest body = RAFTKV__V1__UPDATE_MEMBERS_REQUEST__INIT;
    Raftkv__V1__MemberUpdate update = RAFTKV__V1__MEMBER_UPDATE__INIT, *updates = &update;

    update.id = node->identity.member_id;
    update.attribute_case = RAFTKV__V1__MEMBER_UPDATE__ATTRIBUTE_DIFFERS;
    body.updates = &updates;
    body.n_updates = 1;
    node->repair->awaits = REPAIR_AWAITS_ALARM_END;
    service_submit_as_node(
        node->service, "node",
        REQUEST_OF(UPDATE_MEMBERS, update_members, &body, .timeout_ms = REPAIR_ANSWER_MS),
        alarm_cleared, node->repair);
}

static void finish_if_well(struct node *node) {
    const struct server *self =
        configuration_find(member_configuration(node->member), node->identity.member_id);
    struct repair *repair = node->repair;
    struct member_view view;

    member_get_view(node->member, &view);
    if (!self || self->promoting || service_refuses(node->service, USE_PROBE_LINEARIZABLE) ||
        view.applied_index < repair->cleared)
        return;
    if (repair->last.request.damage == DAMAGE_STATE && repair->cleared == 0 &&
        kv_protocol(node->state) >= PROTOCOL_V5) {
        clear_alarm(node);
        return;
    }
    repair_finish(node, &self->repairs);
}

/* Whether to delete the damaged files to free space. Once the repair has been granted, every leader
 * has all the data in those files. But while the repair is unfinished and there is no leader, the
 * files are kept, because they may be needed to salvage the cluster. */
static bool should_make_room(const struct node *node) {
    const struct space *space = &node->storage->space;
    struct member_view view;

    if (node->repair->last.request.damage == DAMAGE_NONE || node->repair->has_made_room ||
        !(space->alarm || space->snapshot_alarm))
        return false;
    member_get_view(node->member, &view);
    return node->repair->last.finished || view.leader != 0;
}

/* ---- choosing the next step ---- */

static bool is_occupied(const struct node *node) {
    return node->repair->awaits != REPAIR_AWAITS_NOTHING || node->stopping;
}

/* A grant takes several requests, which on a slow line need most of the time. */
static uint64_t patience_of(const struct repair *repair) {
    enum { REQUESTS = 4 };

    return REPAIR_STAND_IN_MS + REQUESTS * repair->answer_ms;
}

static void advance_stand_in(struct node *node) {
    const struct repair *repair = node->repair;
    const struct wanted_repair *wanted = &repair->wanted;
    bool is_missed = repair_is_missed(node);
    bool is_late =
        repair->answer.code != ERROR_OK && node_now(node) >= repair->found_at + patience_of(repair);
    bool can_vote = wanted->request.damage == DAMAGE_STATE && !repair->cannot_vote;

    if (is_missed && can_vote && (wanted->unusable || wanted->has_failed))
        repair_resume_voting(node);
    else if (!wanted->unusable && (is_late || (is_missed && !wanted->has_failed)))
        repair_resume_member(node);
    else
        repair_ask(node);
}

/* Chooses the next step in the phase VOTING. The member has no state to check, but its log may turn
 * out to be damaged or out of date. */
static void advance_voter(struct node *node) {
    const struct repair *repair = node->repair;
    const char *cause;

    if (find_damage(node, &cause) == DAMAGE_MEMBER) {
        node->identity.repair.damage = DAMAGE_MEMBER;
        repair_set_text(node->identity.repair.cause, cause);
    } else {
        node->identity.repair.damage = DAMAGE_STATE;
        repair_set_text(node->identity.repair.cause, repair->wanted.request.cause);
    }
    if (rollback_is_outdated(node))
        repair_close_member(node, DAMAGE_MEMBER, node->identity.member_id);
    else if (!repair->wanted.unusable &&
             node_now(node) >= MAX(repair->found_at, repair->answered_at) + patience_of(repair))
        repair_resume_member(node);
    else
        repair_ask(node);
}

/* Chooses the next step in the phase RECEIVING. If the leader cannot send its state for some time,
 * the member goes back to voting. After a crash, the leader may need this member's vote to commit
 * the barrier again. */
static void advance_receiver(struct node *node) {
    enum { STUCK_MS = 5000 };
    struct repair *repair = node->repair;

    if (!member_awaits_newer_state(node->member) || staging_is_active(node) ||
        node->repair_policy == REPAIR_NO) {
        repair->stuck_since = 0;
        finish_if_well(node);
    } else if (repair->stuck_since == 0) {
        repair->stuck_since = node_now(node);
    } else if (node_now(node) >= repair->stuck_since + STUCK_MS) {
        repair_resume_voting(node);
    }
}

static void advance_member(struct node *node) {
    update_request(node);
    if (should_make_room(node))
        repair_make_room(node);
    else if (rollback_is_outdated(
                 node)) /* the cluster refuses it, so it needs no permission to stop */
        repair_close_member(node, DAMAGE_MEMBER, node->identity.member_id);
    else if (node->repair->phase == REPAIR_ASKING)
        repair_ask(node);
    else if (node->repair->phase == REPAIR_RECEIVING)
        advance_receiver(node);
}

void repair_tick(struct node *node) {
    if (is_occupied(node) || node_now(node) < node->repair->look_at)
        return;
    node->repair->look_at = node_now(node) + REPAIR_LOOK_MS;
    if (node->repair->stand_in_path && node->repair_policy == REPAIR_NO)
        node->repair->awaits = REPAIR_AWAITS_REOPENING;
    else if (repair_recheck_is_due(node))
        repair_start_recheck(node);
    else if (node->repair->phase == REPAIR_STANDING_IN)
        advance_stand_in(node);
    else if (node->repair->phase == REPAIR_VOTING)
        advance_voter(node);
    else
        advance_member(node);
    if (node_is_in_repair(node) || node->repair->has_alarm || node->peers->witnesses.blocker[0])
        repair_report(node);
}

/* A healthy node needs no timer: the scrub wakes it every second. */
uint64_t repair_deadline(const struct node *node) {
    return node_is_in_repair(node) && !is_occupied(node) ? node->repair->look_at : UINT64_MAX;
}
