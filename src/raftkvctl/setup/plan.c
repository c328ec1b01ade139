#include "raftkvctl/setup/plan.h"

#define HAZARD_IF(name, condition) ((condition) ? HAZARD(name) : 0)
#define STEP_IF(name, condition) ((condition) ? (unsigned)STEP_##name : 0)

static bool has_old_data(const struct survey *survey) {
    return survey->data != DATA_NONE && !survey->data_is_new;
}

static bool is_set_up(const struct survey *survey) {
    return survey->has_file && survey->origin == NODE_FROM_SETUP;
}

/* ---- a new node ---- */

/* Returns the hazard UNFINISHED if another command was interrupted. An unfinished recovery blocks
 * only init. The other commands must stay possible, because a recovery of damaged data never
 * finishes, and the user then needs a command that sets that data aside. */
static hazard_set of_marker(enum setup_command command, const struct survey *survey) {
    bool takes_over = survey->unfinished == SETUP_RECOVER && command != SETUP_INIT;

    return HAZARD_IF(UNFINISHED, survey->unfinished != SETUP_NONE &&
                                     survey->unfinished != command && !takes_over);
}

static hazard_set of_files(enum setup_command command, const struct survey *survey) {
    if (survey->has_file)
        return HAZARD_IF(FILE, survey->origin != NODE_FROM_SETUP);
    return HAZARD_IF(NODE_KEY, survey->origin != NODE_NO_FILES && survey->unfinished != command);
}

static hazard_set of_first_node(enum setup_command command, const struct survey *survey) {
    return of_marker(command, survey) | of_files(command, survey) |
           HAZARD_IF(USER_CERTIFICATE, survey->own == OWN_USER) |
           HAZARD_IF(FOREIGN_CERTIFICATE, survey->own == OWN_FOREIGN) |
           HAZARD_IF(OPEN_PORT, survey->admits_strangers && !survey->has_roles) |
           HAZARD_IF(CALLED, survey->is_called);
}

static struct plan plan_init(const struct survey *survey) {
    bool is_new = survey->unfinished != SETUP_INIT, is_empty = survey->data == DATA_NONE;

    if (survey->unfinished == SETUP_NONE && is_set_up(survey) && !survey->is_joined && !is_empty)
        return (struct plan){0};
    return (struct plan){
        STEP_WRITE_FILES | STEP_START,
        of_first_node(SETUP_INIT, survey) |
            HAZARD_IF(DATA, !is_empty && (is_new || !survey->has_file)) |
            HAZARD_IF(SET_UP_BEFORE, is_new && is_set_up(survey) && is_empty) |
            HAZARD_IF(FILE, !is_new && survey->is_joined) |
            HAZARD_IF(CA_EXISTS, is_new && survey->authority != CA_NONE),
    };
}

/* Returns the hazards of restoring while members of the old cluster run. They differ for a machine
 * without a member's data, which may be a spare on which the restore is only rehearsed. */
static hazard_set of_restored_cluster(const struct survey *survey) {
    bool is_member = survey->data == DATA_OF_MEMBER && !survey->data_is_new;
    hazard_set hazards = HAZARD_IF(LEADER, survey->cluster == CLUSTER_LEADER) |
                         HAZARD_IF(MAJORITY, survey->cluster == CLUSTER_MAJORITY) |
                         HAZARD_IF(OTHER_CLUSTER, survey->has_moved && is_member) |
                         HAZARD_IF(SECOND_CLUSTER, survey->has_moved && !is_member) |
                         HAZARD_IF(UNVERIFIED_MEMBER, survey->has_unverified && is_member &&
                                                          survey->intent != INTENT_REPLACE);

    return hazards ?: HAZARD_IF(ORIGINAL_RUNNING, survey->others_run);
}

static bool is_copy(const struct survey *survey) {
    enum intent intent = survey->intent ?: survey->written_as;

    return intent == INTENT_COPY || intent == INTENT_REHEARSE;
}

static bool has_clients(const struct survey *survey) {
    return survey->is_client || survey->own != OWN_NONE || survey->has_other_node;
}

/* Whether the restore is only a test (a rehearsal). Restoring a copy of a cluster counts as a test
 * if the machine has clients, because the copy must not take over those clients. On a machine
 * without clients, the copy may be meant to be permanent. */
static bool is_rehearsal(const struct survey *survey) {
    bool is_used = has_clients(survey) || survey->was_rehearsal;

    if (survey->unfinished == SETUP_RESTORE)
        return survey->was_rehearsal && survey->intent != INTENT_REPLACE;
    if (!is_copy(survey) ||
        (!survey->was_rehearsal && (survey->has_file || survey->data != DATA_NONE)))
        return false;
    return is_used || survey->intent == INTENT_REHEARSE;
}

/* Returns the additional steps of a test restore. If the machine already had the CA, the CA is not
 * installed again. The machine may still need its own CRL and its own state of a CA rotation. */
static unsigned steps_of_rehearsal(const struct survey *survey) {
    bool had_ca = survey->authority == CA_SAME && !survey->rehearsal_has_ca;

    return STEP_REHEARSE | STEP_IF(AVOID_PORTS, !survey->has_default_port) |
           STEP_IF(CERTIFY_CALLER, survey->names_directory) |
           STEP_IF(INSTALL_AUTHORITY, survey->names_authority && !had_ca);
}

static struct plan plan_restore(const struct survey *survey) {
    bool is_new = survey->unfinished != SETUP_RESTORE;
    bool contradicts = survey->written_as == (is_copy(survey) ? INTENT_REPLACE : INTENT_COPY);
    struct plan plan = {
        STEP_WRITE_FILES | STEP_START,
        of_first_node(SETUP_RESTORE, survey) | of_restored_cluster(survey) |
            HAZARD_IF(NO_PURPOSE, survey->has_original && survey->intent == INTENT_UNKNOWN &&
                                      survey->written_as == INTENT_UNKNOWN) |
            HAZARD_IF(DATA, has_old_data(survey)) |
            HAZARD_IF(CA_INCOMPLETE, is_new && survey->authority == CA_INCOMPLETE) |
            HAZARD_IF(PRIVATE_CA, is_new && survey->authority == CA_PRIVATE) |
            HAZARD_IF(OTHER_CA, survey->authority == CA_OTHER) |
            HAZARD_IF(OTHER_BACKUP, survey->is_other_backup || contradicts) |
            HAZARD_IF(DEFAULT_SETTINGS, survey->omits_settings && !survey->has_file) |
            HAZARD_IF(REPLACED_CA, survey->current_ca == EVIDENCE_AGAINST) |
            HAZARD_IF(UNVERIFIED_CA, survey->current_ca == EVIDENCE_MISSING),
    };

    /* Move the data directory's contents even if the node was never in a cluster. It still has an
     * identity file, which a restore does not replace. */
    plan.steps |= STEP_IF(MOVE_DATA, !survey->data_is_new) |
                  STEP_IF(WRITE_DATA, !survey->data_is_new || survey->data == DATA_HALF_WRITTEN);
    /* Skip the hazards about the CA, because a copy need not use the original cluster's CA. */
    if (survey->intent == INTENT_COPY && !survey->names_authority)
        plan.hazards &= ~(HAZARD(REPLACED_CA) | HAZARD(UNVERIFIED_CA));
    if (is_rehearsal(survey)) {
        plan.steps |= steps_of_rehearsal(survey);
        plan.hazards &= ~(HAZARD(USER_CERTIFICATE) | HAZARD(FOREIGN_CERTIFICATE));
        return plan;
    }
    plan.steps |= STEP_IF(REPLACE_CLUSTER, !is_copy(survey)) |
                  STEP_IF(INSTALL_AUTHORITY, survey->names_authority);
    plan.hazards |= HAZARD_IF(NOT_SPARE, survey->intent == INTENT_REHEARSE);
    /* Refuse to restore over a rehearsal, because the cluster would keep the rehearsal's name and
     * ports. Report only this hazard, because the others may disappear when the rehearsal ends. */
    if (survey->was_rehearsal && is_set_up(survey))
        return (struct plan){plan.steps | STEP_IF(AVOID_PORTS, !survey->has_default_port),
                             HAZARD(REHEARSAL)};
    return plan;
}

/* Returns the hazards of a join by a node that already has data. If the token comes from the node's
 * own cluster, the node must have been removed from it. If the token comes from another cluster
 * with the same CA, the node's cluster must have been recovered or restored. That may have been
 * only a test, so the node stays in its old cluster if the old cluster still runs. */
static hazard_set of_leaving_data(const struct survey *survey) {
    if (!is_set_up(survey))
        return HAZARD(DATA);
    if (survey->is_of_token)
        return 0;
    return HAZARD_IF(UNRELATED_DATA, !survey->trusts_token) |
           HAZARD_IF(MAJORITY, survey->cluster >= CLUSTER_ALONE);
}

/* Plans the join of a node. A node that joins its own cluster again keeps its configuration. Such a
 * join may replace the machine's CA, because the cluster may have a new CA by now. */
static struct plan plan_join(const struct survey *survey) {
    bool is_new = survey->unfinished != SETUP_JOIN;
    bool replaces = survey->is_of_token || survey->was_replacing;
    hazard_set hazards = of_marker(SETUP_JOIN, survey);

    if (is_new && survey->is_of_token && survey->is_voter)
        return (struct plan){.hazards = hazards};
    if (has_old_data(survey))
        hazards |= of_leaving_data(survey);
    else if (is_new && is_set_up(survey) && !replaces && !survey->trusts_token)
        hazards |= HAZARD(UNRELATED_FILES);
    if (survey->authority == CA_OTHER)
        hazards |= survey->has_other_node ? HAZARD(CA_IN_USE) : HAZARD_IF(OTHER_CA, !replaces);
    return (struct plan){
        STEP_IF(MOVE_DATA, has_old_data(survey)) | STEP_IF(WRITE_FILES, !survey->data_is_new) |
            STEP_START,
        hazards | of_files(SETUP_JOIN, survey) |
            HAZARD_IF(FOREIGN_CERTIFICATE, survey->own == OWN_FOREIGN),
    };
}

static struct plan plan_join_user(const struct survey *survey) {
    bool is_new = survey->unfinished != SETUP_JOIN, is_done = is_new && survey->is_of_token;

    return (struct plan){
        STEP_IF(WRITE_FILES, !is_done),
        of_marker(SETUP_JOIN, survey) |
            HAZARD_IF(USER_KEY, is_new && !is_done && survey->own != OWN_NONE),
    };
}

/* Adds the hazard DEPENDENT_UNITS if the machine has singleton or pull units, and there is a sign
 * that their old cluster still runs. Without such a sign, the units are no hazard. They may have
 * been enabled before the machine had any cluster, and they are meant to switch to a cluster that
 * replaces a lost one. */
static struct plan with_dependents(struct plan plan, enum setup_command command,
                                   const struct survey *survey) {
    const hazard_set signs = HAZARD(ORIGINAL_RUNNING) | HAZARD(SECOND_CLUSTER) | HAZARD(CALLED) |
                             HAZARD(MAJORITY) | HAZARD(UNRELATED_DATA) | HAZARD(UNRELATED_FILES) |
                             HAZARD(USER_KEY);
    bool had_cluster =
        command == SETUP_INIT && (survey->own >= OWN_LEFTOVER || survey->units_had_cluster ||
                                  survey->data == DATA_OF_REMOVED);
    bool lives_on = had_cluster || (plan.hazards & signs) || (plan.steps & STEP_REHEARSE) ||
                    survey->intent == INTENT_COPY;

    if (survey->has_dependents && plan.steps != 0 && lives_on)
        plan.hazards |= HAZARD(DEPENDENT_UNITS);
    return plan;
}

/* ---- an existing node ---- */

static struct plan plan_removal(const struct survey *survey) {
    if (survey->unfinished == SETUP_LEAVE || survey->data == DATA_OF_REMOVED ||
        (survey->data == DATA_NONE && survey->unfinished != SETUP_NONE))
        return (struct plan){0};
    if (survey->answers && survey->cluster == CLUSTER_ALONE)
        return (struct plan){.hazards = HAZARD(ONLY_VOTER)};
    if (survey->answers)
        return (struct plan){.steps = STEP_REMOVE_MEMBER};
    if (!survey->has_file)
        return (struct plan){.hazards = HAZARD(LOST_FILE)};
    return (struct plan){0, survey->data == DATA_NONE ? HAZARD(LOST_DATA) : HAZARD(NODE_SILENT)};
}

static struct plan plan_leave(const struct survey *survey) {
    struct plan plan = plan_removal(survey);
    bool is_unused = survey->unfinished == SETUP_INIT && survey->data == DATA_NONE;

    if (survey->origin != NODE_FROM_SETUP && survey->has_file)
        return (struct plan){.hazards = HAZARD(UNMANAGED_NODE)};
    if (survey->origin != NODE_FROM_SETUP)
        return (struct plan){0, HAZARD(NO_NODE) |
                                    HAZARD_IF(UNMANAGED_DATA, survey->data != DATA_NONE)};
    /* Handle the case that no other member has confirmed having the CA's key. If this node is
     * already removed, the cluster may no longer exist, so that case has its own hazard. */
    if (survey->owns_authority && survey->key_copy == EVIDENCE_MISSING && !is_unused)
        plan.hazards |=
            plan.steps & STEP_REMOVE_MEMBER ? HAZARD(LAST_CA_KEY) : HAZARD(UNCONFIRMED_CA_KEY);
    plan.hazards |=
        HAZARD_IF(LAST_CA_KEY, survey->owns_authority && survey->key_copy == EVIDENCE_AGAINST);
    /* For a test restore, replace these hazards with a single one. Such a node has only copies of
     * the data and the CA. */
    if (survey->was_rehearsal && (plan.hazards & (HAZARD(ONLY_VOTER) | HAZARDS_STILL_LISTED)))
        plan.hazards = HAZARD(REHEARSAL);
    plan.hazards |= HAZARD_IF(FORMER_DATA, survey->has_former_data);
    plan.steps |= STEP_IF(COPY_AUTHORITY, plan.hazards & HAZARD(UNCONFIRMED_CA_KEY)) |
                  STEP_IF(DELETE_AUTHORITY, survey->owns_authority) |
                  STEP_IF(DELETE_CERTIFICATE, survey->owns_certificate);
    return plan;
}

/* Whether the recovery only makes a copy, because the original cluster still serves without this
 * node. In that case, clients must not be told to refuse the original cluster. */
static bool recovers_copy(const struct survey *survey) {
    return survey->original_serves && !survey->has_moved && survey->cluster <= CLUSTER_SILENT;
}

/* Plans the rest of a recovery that has already changed the data. The data cannot return to the old
 * cluster any more, but a hazard can still keep the node from starting. */
static struct plan plan_recovered(const struct survey *survey) {
    return (struct plan){
        STEP_IF(WRITE_DATA, survey->data == DATA_HALF_WRITTEN) | STEP_IF(START, !survey->answers) |
            STEP_IF(REPLACE_CLUSTER, !recovers_copy(survey)),
        HAZARD_IF(SECOND_CLUSTER, survey->has_moved || survey->cluster >= CLUSTER_MAJORITY) |
            HAZARD_IF(UNVERIFIED_MEMBER, survey->has_unverified && !survey->answers) |
            HAZARD_IF(VANISHED_MEMBER, survey->has_vanished && !survey->answers),
    };
}

static struct plan plan_recover(const struct survey *survey) {
    if (survey->data == DATA_NONE)
        return (struct plan){.hazards = HAZARD(NO_DATA)};
    if (survey->data_is_new)
        return plan_recovered(survey);
    return (struct plan){
        STEP_STOP | STEP_IF(COPY_DATA, !survey->lacks_room) | STEP_WRITE_DATA | STEP_START |
            STEP_IF(REPLACE_CLUSTER, !recovers_copy(survey)),
        HAZARD_IF(NODE_SILENT, !survey->answers && survey->unfinished != SETUP_RECOVER) |
            HAZARD_IF(LEADER,
                      survey->cluster == CLUSTER_LEADER || survey->cluster == CLUSTER_ALONE) |
            HAZARD_IF(MAJORITY, survey->cluster == CLUSTER_MAJORITY) |
            HAZARD_IF(OUTSIDER, survey->is_outsider) | HAZARD_IF(OTHER_CLUSTER, survey->has_moved) |
            HAZARD_IF(UNVERIFIED_MEMBER, survey->has_unverified) |
            HAZARD_IF(VANISHED_MEMBER, survey->has_vanished) |
            HAZARD_IF(NEWER_DATA, survey->has_newer) |
            HAZARD_IF(NEWER_DAMAGED, survey->has_newer_damaged) |
            HAZARD_IF(DAMAGED, survey->is_damaged) | HAZARD_IF(NO_ROOM, survey->lacks_room) |
            HAZARD_IF(ORIGINAL_RUNNING, recovers_copy(survey)),
    };
}

/* ---- the CA ---- */

static struct plan plan_rotate(const struct rotation_survey *survey) {
    if (survey->authority == ROTATED_CA_EXTERNAL)
        return (struct plan){.hazards = HAZARD(EXTERNAL_CA)};
    if (survey->authority == ROTATED_CA_EXPIRED)
        return (struct plan){STEP_EXTEND_AUTHORITY, HAZARD(EXPIRED_CA)};
    return (struct plan){
        STEP_IF(REMOVE_MEMBER, survey->has_down_member) |
            STEP_IF(FINISH_ROTATION, survey->origin != ROTATION_NEW) |
            STEP_IF(NEW_ROTATION, survey->origin != ROTATION_SAVED),
        HAZARD_IF(EXPIRED_MEMBER, survey->has_expired_member) |
            HAZARD_IF(UNABLE_MEMBER, survey->has_unable_member) |
            HAZARD_IF(OTHER_ROTATION, survey->has_other_rotation) |
            HAZARD_IF(MEMBER_STUCK, survey->has_stuck_member) |
            HAZARD_IF(MEMBER_DOWN, survey->has_down_member) |
            HAZARD_IF(UNCONFIRMED_KEY, survey->has_unconfirmed_key) |
            HAZARD_IF(DIFFERENT_CRLS, survey->crls_differ && !survey->is_stolen) |
            HAZARD_IF(USERS_BEHIND, survey->has_users_behind) |
            HAZARD_IF(NO_CERTIFICATE, survey->has_unknown_users) |
            HAZARD_IF(LOCKED_OUT, survey->locks_out),
    };
}

struct plan plan_make(enum setup_command command, const struct survey *survey) {
    switch (command) {
    case SETUP_INIT:
        return with_dependents(plan_init(survey), command, survey);
    case SETUP_RESTORE:
        return with_dependents(plan_restore(survey), command, survey);
    case SETUP_JOIN:
        return with_dependents(survey->is_user ? plan_join_user(survey) : plan_join(survey),
                               command, survey);
    case SETUP_LEAVE:
        return plan_leave(survey);
    case SETUP_RECOVER:
        return plan_recover(survey);
    case SETUP_ROTATE:
        return plan_rotate(&survey->rotation);
    default:
        return (struct plan){0};
    }
}
