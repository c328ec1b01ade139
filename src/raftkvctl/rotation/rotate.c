/* certificate rotate: replaces the CA. docs/internals/interfaces.md#rotation-of-the-ca gives the
 * reason for each step.
 */
#include "base/text_join.h"
#include "config/parser.h"
#include "raftkvctl/certificates/new_authority.h"
#include "raftkvctl/rotation/expired_authority.h"
#include "raftkvctl/rotation/rotate_users.h"
#include "raftkvctl/rotation/rotation.h"
#include "raftkvctl/setup/credentials.h"
#include "raftkvctl/setup/former.h"

/* ---- the survey ---- */

/* Classifies the machine's CA. A CA that cannot be read counts as valid, because its files do not
 * match each other while a rotation is switching them. Only starting a new rotation needs those
 * files. */
static enum rotated_ca examine_authority(const struct new_node *node) {
    _cleanup_(authority_deinit) struct authority current = {0};
    struct failure ignored;
    int r = authority_read(CONFIG_AUTHORITY_DIRECTORY, &current, &ignored);
    int64_t end;

    if (!node->options.renews_certificate || r == ERROR_NOT_FOUND ||
        (r == 0 && X509_self_signed(current.certificate, 0) != 1))
        return ROTATED_CA_EXTERNAL;
    if (r != 0)
        return ROTATED_CA_VALID;
    end = certificate_seconds(X509_get0_notAfter(current.certificate));
    hazard_set_subject(node->task, HAZARD_EXPIRED_CA, "%s", certificate_time(end).text);
    if (end <= time(NULL))
        return ROTATED_CA_EXPIRED;
    return authority_extended_at(current.certificate) ? ROTATED_CA_EXTENDED : ROTATED_CA_VALID;
}

static bool is_stolen(const struct rotate *rotate) {
    return rotate->node.survey.rotation.is_stolen;
}

static int create_rotation(struct rotate *rotate) {
    _cleanup_(authority_deinit) struct authority current = {0};
    struct failure *failure = &rotate->node.task->failure;

    rotation_deinit(&rotate->rotation);
    return authority_load(CONFIG_AUTHORITY_DIRECTORY, &current, failure)
               ?: rotation_create(&rotate->rotation, &current, is_stolen(rotate),
                                  rotate->node.options.lifetime_ms, failure);
}

/* Whether the rotation `saved`, which an earlier run of this command has saved, still has to be
 * continued. `of_node` is the rotation that this machine's node has recorded. Even if this node has
 * not started `saved` yet, or has finished it, other members may be in the middle of it. */
static bool is_current(const struct rotation *saved, const struct rotation *of_node) {
    _cleanup_(authority_deinit) struct authority current = {0};
    struct failure ignored;

    return rotation_is_same(saved, of_node) ||
           (saved->message && !rotation_is_unfinished(of_node) &&
            authority_load(CONFIG_AUTHORITY_DIRECTORY, &current, &ignored) == 0 &&
            (authority_is_same(current.certificate, saved->old) ||
             authority_is_same(current.certificate, saved->new.certificate)));
}

static int choose_rotation(struct rotate *rotate) {
    _cleanup_(rotation_deinit) struct rotation of_node = {0};
    struct rotation_survey *survey = &rotate->node.survey.rotation;
    struct rotation *saved = &rotate->rotation;
    struct task *task = rotate->node.task;
    int r = rotation_load(saved, CONFIG_AUTHORITY_DIRECTORY, &task->failure)
                ?: rotation_load(&of_node, rotate->node.marker.directory, &task->failure);

    if (r != 0)
        return r;
    survey->is_stolen = task->arguments->stolen;
    if (is_current(saved, &of_node)) {
        survey->origin =
            survey->is_stolen && !saved->message->stolen ? ROTATION_FOREIGN : ROTATION_SAVED;
    } else if (rotation_is_unfinished(&of_node)) {
        rotation_deinit(saved);
        rotate->rotation = of_node;
        of_node = (struct rotation){0};
        survey->origin = ROTATION_FOREIGN;
    } else {
        return create_rotation(rotate);
    }
    survey->is_stolen |= rotate->rotation.message->stolen;
    return 0;
}

static bool is_among(char *const *words, const char *wanted) {
    while (*words && strcmp(*words, wanted) != 0)
        words++;
    return *words;
}

/* Finds the members whose keys the user has not confirmed on the command line. The message does not
 * show such a key, so that the user cannot just copy it from there. */
static void compare_keys(struct rotate *rotate) {
    struct task *task = rotate->node.task;
    char *const *keys = task->arguments->positional;

    if (!*keys && !(is_stolen(rotate) && task->arguments->yes))
        return;
    for (size_t i = 0; i < rotate->count; i++) {
        const struct contact *contact = &rotate->members[i].contact;

        if (!rotate->members[i].is_left_out && strcmp(contact->name, task->name) != 0 &&
            !is_among(keys, contact->key_id.text))
            text_join(&task->subjects[HAZARD_UNCONFIRMED_KEY], ", ", contact->name);
    }
    rotate->node.survey.rotation.has_unconfirmed_key = task->subjects[HAZARD_UNCONFIRMED_KEY];
}

static int examine_cluster(struct rotate *rotate, struct rotate_users *users) {
    int r = choose_rotation(rotate) ?: rotate_find_members(rotate);

    if (r != 0)
        return r;
    compare_keys(rotate);
    rotate_compare_revocations(rotate);
    return rotate_find_users(rotate, users);
}

/* ---- the confirmation ---- */

static void describe(const struct rotate *rotate, const struct rotate_users *users) {
    if (rotate->node.survey.rotation.origin == ROTATION_FOREIGN)
        fputs("Another replacement of the CA is in progress. It will be finished first.\n", stderr);
    fputs("These members get the key of a new CA, and stop trusting the old one:\n", stderr);
    for (size_t i = 0; i < rotate->count; i++) {
        const struct participant *member = &rotate->members[i];

        fprintf(stderr, "  %s  %s  %s\n", member->contact.name, member->contact.address,
                member->is_left_out ? "does not answer, and WILL BE REMOVED instead"
                                    : member->contact.key_id.text);
    }
    if (users->renewing)
        fprintf(stderr, "These users renew their certificates, if they have valid ones: %s.\n",
                users->renewing);
    fputs(is_stolen(rotate)
              ? "Check that the list has exactly your members. Compare each key with that of\n"
                "\"raftkvctl -o json certificate show " CONFIG_DIRECTORY
                "/NAME/tls.crt\" on its machine.\n"
              : "If somebody may be using the old CA's key, stop here and use --stolen.\n",
          stderr);
}

/* ---- the stages ---- */

static int move_users(struct rotate *rotate, struct rotate_users *users) {
    struct task *task = rotate->node.task;
    int r;

    if (rotate->own_directory)
        new_authority_take_local(rotate->own_directory);
    if (is_stolen(rotate) || rotate_has_switched(rotate))
        return 0;
    rotate_await_users(rotate, users);
    /* Warn again each time, because a second rotation may leave other users behind. */
    task->announced &= ~HAZARD(USERS_BEHIND);
    r = rotate_check(rotate);
    if (r != 0 || !users->renewing)
        return r;
    if (!users->behind && !users->unknown)
        task_report(task, "The users have certificates of the new CA.");
    if (!task->arguments->yes)
        fputs("Now restart the programs that read their TLS files only at their start.\n", stderr);
    r = task_ask(task);
    if (r != 0)
        failure_set(&task->failure, ERROR_INTERNAL, "Both CAs remain valid.");
    return r;
}

/* Revokes all invitations, whatever their state, because an invitation that counts as closed may
 * become usable again. */
static int revoke_invitations(struct rotate *rotate) {
    Raftkv__V1__RevokeInvitationRequest revoke = RAFTKV__V1__REVOKE_INVITATION_REQUEST__INIT;
    Raftkv__V1__InvitationsRequest list = RAFTKV__V1__INVITATIONS_REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    int r = new_node_call(&rotate->node, rotate->own_directory,
                          REQUEST_OF(INVITATIONS, invitations, &list), &response);

    for (size_t i = 0; r == 0 && i < response->invitations->n_invitations; i++) {
        revoke.id = response->invitations->invitations[i]->id;
        r = new_node_call(&rotate->node, rotate->own_directory,
                          REQUEST_OF(REVOKE_INVITATION, revoke_invitation, &revoke), NULL);
    }
    return r;
}

static int run_stages(struct rotate *rotate, struct rotate_users *users) {
    struct task *task = rotate->node.task;
    int r = rotate_reach(rotate, STAGE(TRUST));

    if (r == 0)
        r = rotate_check_revocations(rotate) ?: rotate_reach(rotate, STAGE(RENEW));
    if (r != 0)
        return r;
    task_report(task, "All members trust the new CA.");
    r = move_users(rotate, users) ?: rotate_reach(rotate, STAGE(SWITCH));
    if (r != 0)
        return r;
    task_report(task, "All members have certificates of the new CA.");
    r = rotate_reach(rotate, STAGE(DROP)) ?: rotate_check_members(rotate);
    if (r == 0)
        r = revoke_invitations(rotate) ?: rotate_reach(rotate, STAGE(FINISHED));
    if (r != 0)
        return r;
    task_report(task, "No member trusts the old CA, and all invitations are revoked.");
    return rotation_delete(CONFIG_AUTHORITY_DIRECTORY, &task->failure);
}

static int begin(struct rotate *rotate) {
    struct task *task = rotate->node.task;
    _cleanup_free_ char *copy = NULL;
    int r = rotate->node.survey.rotation.origin == ROTATION_NEW ? 0 : create_rotation(rotate);

    if (r == 0)
        r = rotate_check_revocations(rotate)
                ?: former_copy_credentials(task, CONFIG_AUTHORITY_DIRECTORY, &copy);
    if (copy)
        task_report(task, "Copied the old keys and certificates to %s.", copy);
    for (size_t i = 0; i < rotate->count; i++)
        rotate->members[i].is_done = false;
    if (r == 0)
        r = rotation_save(&rotate->rotation, CONFIG_AUTHORITY_DIRECTORY, CERTIFICATE_AUTHORITY,
                          &task->failure);
    if (r == 0)
        task_report(task, "Created a new CA.");
    return r;
}

static void report_users(const struct rotate *rotate, struct rotate_users *users) {
    if (users->behind)
        text_join(&users->locked_out, ", ", users->behind);
    if (users->unknown && rotate->node.survey.rotation.authority == ROTATED_CA_EXTENDED)
        text_join(&users->locked_out, ", ", users->unknown);
    if (users->locked_out) {
        task_report(rotate->node.task, "Root keeps its access on the members. " INVITE_AGAIN "%s.",
                    users->locked_out);
        notice(WHERE_TO_JOIN);
    }
    if (users->renewing)
        notice("hint: A machine that has not connected for a day, or since the members were "
               "restarted, may have missed the new CA. It then needs a new invitation.");
}

static int replace_authority(struct rotate *rotate) {
    _cleanup_(rotate_users_deinit) struct rotate_users users = {0};
    struct task *task = rotate->node.task;
    int r = examine_cluster(rotate, &users);
    const struct plan plan = plan_make(SETUP_ROTATE, &rotate->node.survey);

    if (r == 0)
        r = task_refuse(task, plan.hazards);
    if (r != 0)
        return r;
    if (!task->arguments->yes)
        describe(rotate, &users);
    r = task_check(task, plan.hazards) ?: task_ask(task);
    if (r == 0 && (plan.steps & STEP_REMOVE_MEMBER))
        r = rotate_remove_left_out(rotate);
    if (r == 0 && (plan.steps & STEP_FINISH_ROTATION))
        r = rotate_check_revocations(rotate) ?: run_stages(rotate, &users);
    if (r == 0 && (plan.steps & STEP_NEW_ROTATION))
        r = begin(rotate) ?: run_stages(rotate, &users);
    if (r != 0)
        return r;
    report_users(rotate, &users);
    task_report(task, SAVE_AUTHORITY);
    return 0;
}

/* Extends an expired CA first, because the cluster cannot be examined until the members have a
 * valid one. Then replaces the CA. */
static int rotate_authority(struct rotate *rotate) {
    struct new_node *node = &rotate->node;
    enum rotated_ca *authority = &node->survey.rotation.authority;
    struct plan plan;
    int r;

    *authority = examine_authority(node);
    plan = plan_make(SETUP_ROTATE, &node->survey);
    if (node->survey.was_rehearsal)
        rotate->own_directory = node->rehearsal;
    r = task_check(node->task, plan.hazards);
    if (r == 0 && (plan.steps & STEP_EXTEND_AUTHORITY)) {
        r = task_ask(node->task) ?: expired_authority_extend(node, rotate->own_directory);
        *authority = ROTATED_CA_EXTENDED;
    }
    if (r == 0 && *authority == ROTATED_CA_EXTENDED)
        r = expired_authority_load(node) ?: rotate_check(rotate);
    return r != 0 || node->task->awaits ? r : replace_authority(rotate);
}

int run_rotate(struct invocation *invocation, const struct arguments *arguments) {
    _cleanup_(rotate_deinit) struct rotate rotate = {0};
    _cleanup_free_ char *own_directory = NULL;
    struct task task;

    if (task_require_terminal(invocation, "certificate rotate") != 0)
        return EXIT_STATUS_USAGE;
    task_init(&task, invocation, SETUP_ROTATE);
    (void)certificate_directory(arguments, &(struct subject){.kind = CERTIFICATE_USER},
                                &own_directory, NULL);
    rotate.own_directory = own_directory;
    return task_end(&task, new_node_open_local(&rotate.node, &task) ?: rotate_authority(&rotate));
}
