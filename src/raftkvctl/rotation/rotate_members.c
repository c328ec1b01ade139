/*
 * To inspect a member, the command asks it what its TLS files contain. It sends the same kind of
 * request as for a stage of the rotation, but leaves the fields `rotation` and `issuer` empty. Such
 * a request changes nothing: the node reads the files from disk, but keeps using the certificates
 * that it has loaded.
 *
 * The command compares the members' CRLs three times: when it first inspects the cluster, before it
 * changes anything, and before it lets users renew their certificates. Each time it waits for every
 * member's answer.
 */
#include "raftkvctl/rotation/rotate_members.h"

#include <stdarg.h>
#include <unistd.h>

#include "base/check.h"
#include "cluster/signer.h"
#include "base/text_join.h"

enum {
    POLL_INTERVAL_US = 100 * 1000,
    SLOW_POLL_INTERVAL_US = 500 * 1000,
    REASON_MAX = 230, /* short enough to leave room for the advice in a refusal */
};

#define FOR_EACH_MEMBER(member, rotate)                              \
    for (struct participant * (member) = (rotate)->members;          \
         (member) < (rotate)->members + (rotate)->count; (member)++) \
        if (!(member)->is_left_out)

void rotate_deinit(struct rotate *rotate) {
    for (size_t i = 0; i < rotate->count; i++)
        response_free(&rotate->members[i].answer);
    rotation_deinit(&rotate->rotation);
    new_node_deinit(&rotate->node);
}

static bool is_self(const struct rotate *rotate, const struct participant *member) {
    return strcmp(member->contact.name, rotate->node.task->name) == 0;
}

int rotate_check(struct rotate *rotate) {
    return task_check(rotate->node.task, plan_make(SETUP_ROTATE, &rotate->node.survey).hazards);
}

/* Records a hazard of one member: sets *finding, and appends the formatted text to the hazard's
 * subject. The text is appended because several members can have the same hazard. */
__attribute__((format(printf, 4, 5))) static void
found(struct rotate *rotate, bool *finding, enum hazard hazard, const char *format, ...) {
    _cleanup_free_ char *text = NULL;
    va_list list;

    va_start(list, format);
    check(vasprintf(&text, format, list) >= 0);
    va_end(list);
    *finding = true;
    text_join(&rotate->node.task->subjects[hazard], " ", text);
    rotate->node.task->announced &= ~HAZARD_BIT(hazard);
}

/* ---- one member ---- */

const Answer *participant_answer(const struct participant *member) {
    return member->answer && !member->is_left_out ? member->answer->rotate_authority : NULL;
}

static int ask(struct rotate *rotate, struct participant *member, Raftkv__V1__Rotation *rotation) {
    Raftkv__V1__RotateAuthorityRequest body = RAFTKV__V1__ROTATE_AUTHORITY_REQUEST__INIT;

    check(!rotation || member->contact.key_id.text[0]);
    body.rotation = rotation;
    response_free(&member->answer);
    return contact_call(&rotate->node, rotate->rotation.message ? &rotate->rotation.new : NULL,
                        &member->contact, REQUEST_OF(ROTATE_AUTHORITY, rotate_authority, &body),
                        &member->answer, &member->failure);
}

static bool is_in(const Answer *answer, const struct rotation *rotation) {
    return strcmp(answer->new_certificate, rotation->message->new_certificate) == 0;
}

/* Whether the member signs with this CA. A matching key is enough, because the certificates may
 * differ: each member that extends an expired CA creates its own certificate for the same key. */
static bool signs_with(const Answer *answer, const X509 *authority) {
    uint8_t fingerprint[SIGNER_HASH_SIZE];

    certificate_fingerprint(authority, fingerprint);
    return strcmp(answer->authority_key, certificate_key_id(authority).text) == 0 ||
           bytes_compare(bytes_in(answer->authority),
                         (struct bytes){fingerprint, sizeof fingerprint}) == 0;
}

/* Whether the member has completed the rotation's current stage. A node deletes its record of a
 * finished rotation, so it is then enough that the node signs with the new CA. */
static bool has_reached(const Answer *answer, const struct rotation *rotation) {
    return is_in(answer, rotation) ? answer->stage >= rotation_stage(rotation)
                                   : signs_with(answer, rotation->new.certificate);
}

static bool is_linked(const struct rotate *rotate, const char *name) {
    struct contact self = contact_of_node(&rotate->node);
    _cleanup_(response_free) Response *own = contact_status(&rotate->node, &self, true);

    for (size_t i = 0; own && i < own->status->n_members; i++)
        if (strcmp(own->status->members[i]->name, name) == 0)
            return own->status->members[i]->answers;
    return false;
}

/* Stops waiting for a member, and records the hazard. The member counts as down only if this
 * machine's node has no link to it either. If the node has a link, and only this command cannot
 * reach the member, the fault may well be on this machine. */
static void give_up(struct rotate *rotate, struct participant *member, const char *reason) {
    struct rotation_survey *survey = &rotate->node.survey.rotation;
    const char *name = member->contact.name;
    bool is_down = !is_self(rotate, member) && !is_linked(rotate, name);
    int length = (int)strnlen(reason, REASON_MAX);

    if (length > 0 && reason[length - 1] == '.')
        length--;
    member->is_left_out = true;
    if (survey->authority == ROTATED_CA_EXTENDED && member->contact.is_running &&
        !member->contact.key_id.text[0])
        found(rotate, &survey->has_expired_member, HAZARD_EXPIRED_MEMBER, "%s", name);
    else
        found(rotate, is_down ? &survey->has_down_member : &survey->has_stuck_member,
              is_down ? HAZARD_MEMBER_DOWN : HAZARD_MEMBER_STUCK,
              "Still waiting for member %s. %.*s.", name, length, reason);
}

/* Asks the member repeatedly until it has reached the stage in `rotation`. If `rotation` is NULL,
 * any successful answer is enough. Sets member->is_left_out if the deadline passes. */
static int await(struct rotate *rotate, struct participant *member,
                 Raftkv__V1__Rotation *rotation) {
    struct task *task = rotate->node.task;
    uint64_t deadline = task_deadline(task);
    const char *name = member->contact.name;
    struct failure reason;

    /* This is the reason to give if the node reports none. A node reports a failed attempt only
     * once, and then starts the next. */
    failure_set(&reason, ERROR_TIMEOUT,
                "It has not changed its files yet, which needs its disk and, with systemd, "
                "raftkv-rotate.socket.");
    for (bool has_told = false;; usleep(has_told ? SLOW_POLL_INTERVAL_US : POLL_INTERVAL_US)) {
        int r = ask(rotate, member, rotation);
        const Answer *answer = r == 0 ? member->answer->rotate_authority : NULL;
        bool is_late = transport_left(deadline) == 0;

        task->has_changed |= rotation && answer && !has_reached(answer, &rotate->rotation);
        task->has_changed |= r != 0 && member->failure.outcome_unknown;
        /* At the deadline, accept a member whose links are still outdated. That costs only a
         * reconnection. */
        if (answer && (!rotation || (has_reached(answer, &rotate->rotation) &&
                                     (!answer->links_outdated || is_late))))
            return 0;
        /* If no connection was made, the error is about this machine's own files. The message then
         * names this machine instead of the member. */
        if (r > 0 && r != ERROR_BUSY && r != ERROR_UNAVAILABLE && r != ERROR_TIMEOUT)
            return failure_set(&task->failure, member->failure.code, "%s: %.400s",
                               member->contact.is_running ? name : task->name,
                               member->failure.message);
        if (r != 0 && (r != ERROR_BUSY || !has_told))
            reason = member->failure;
        if (is_late) {
            give_up(rotate, member, reason.message);
            return 0;
        }
        if (r != 0 && !has_told)
            notice("Waiting for member %s. %s", name, reason.message);
        has_told |= r != 0;
    }
}

static int remove_member(struct rotate *rotate, struct participant *member) {
    Raftkv__V1__RemoveServerRequest body;
    int r;

    raftkv__v1__remove_server_request__init(&body);
    body.name = member->contact.name;
    r = new_node_call(&rotate->node, rotate->own_directory,
                      REQUEST_OF(REMOVE_SERVER, remove_server, &body), NULL);
    if (r == 0)
        task_report(rotate->node.task, "Removed %s from the cluster. Invite it again afterwards.",
                    body.name);
    return r;
}

/* Like await(), for use after the survey. If the member is left out, the command stops or, with
 * --force, removes the member. */
static int await_or_remove(struct rotate *rotate, struct participant *member,
                           Raftkv__V1__Rotation *rotation) {
    int r = await(rotate, member, rotation);

    if (r != 0 || !member->is_left_out)
        return r;
    return rotate_check(rotate) ?: remove_member(rotate, member);
}

/* Records the obstacle that the member has reported, if any, and returns whether there is one. */
static bool note_obstacle(struct rotate *rotate, const struct participant *member) {
    const Answer *answer = participant_answer(member);

    if (!answer || !answer->obstacle[0])
        return false;
    found(rotate, &rotate->node.survey.rotation.has_unable_member, HAZARD_UNABLE_MEMBER,
          "%s %.200s.", member->contact.name, answer->obstacle);
    return true;
}

/* ---- all members ---- */

static int list_members(struct rotate *rotate, struct contacts *contacts) {
    Raftkv__V1__MembersRequest body = RAFTKV__V1__MEMBERS_REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    int r = new_node_call(&rotate->node, rotate->own_directory, REQUEST_OF(MEMBERS, members, &body),
                          &response);

    for (size_t i = 0; r == 0 && i < response->members->n_members; i++) {
        const Raftkv__V1__Member *member = response->members->members[i];

        if (!contacts_add(contacts, member->name, member->client_address, false))
            r = failure_set(&rotate->node.task->failure, ERROR_UNAVAILABLE,
                            "Member %.64s has not started yet. Start it, or remove it.",
                            member->name);
    }
    return r;
}

static void note_answer(struct rotate *rotate, struct participant *member) {
    struct rotation_survey *survey = &rotate->node.survey.rotation;
    const Answer *answer = member->answer->rotate_authority;
    const struct rotation *rotation = &rotate->rotation;
    const char *name = member->contact.name;

    if (note_obstacle(rotate, member) || is_in(answer, rotation))
        return;
    if (answer->stage != STAGE(NONE) && answer->stage != STAGE(FINISHED))
        found(rotate, &survey->has_other_rotation, HAZARD_OTHER_ROTATION,
              "%s has not finished another replacement of the CA.", name);
    else if (signs_with(answer, rotation->new.certificate))
        member->is_done = true;
    else if (!signs_with(answer, rotation->old))
        found(rotate, &survey->has_unable_member, HAZARD_UNABLE_MEMBER,
              "%s has no usable copy of this machine's CA.", name);
}

int rotate_find_members(struct rotate *rotate) {
    _cleanup_(certificate_free) X509 *own = NULL;
    struct task *task = rotate->node.task;
    struct contacts contacts = {0};
    bool has_self = false;
    int r = certificate_load(rotate->node.marker.directory, &own, &task->failure)
                ?: list_members(rotate, &contacts);

    for (size_t i = 0; r == 0 && i < contacts.count; i++) {
        struct participant *member = &rotate->members[rotate->count++];

        member->contact = contacts.list[i];
        if (is_self(rotate, member)) {
            member->contact = contact_of_node(&rotate->node);
            member->contact.key_id = certificate_key_id(own);
            has_self = true;
        }
        r = await(rotate, member, NULL);
        if (r == 0 && !member->is_left_out)
            note_answer(rotate, member);
    }
    if (r == 0 && !has_self)
        return failure_set(&task->failure, ERROR_NOT_FOUND, "%s is not a member of its cluster.",
                           task->name);
    return r;
}

int rotate_remove_left_out(struct rotate *rotate) {
    int r = 0;

    for (size_t i = 0; r == 0 && i < rotate->count; i++)
        if (rotate->members[i].is_left_out)
            r = remove_member(rotate, &rotate->members[i]);
    return r;
}

/* Every machine asks the members in the same order. If two rotate commands run at once, the first
 * member in that order therefore decides which command continues. */
int rotate_reach(struct rotate *rotate, Raftkv__V1__RotationStage stage) {
    rotate->rotation.message->stage = stage;
    FOR_EACH_MEMBER (member, rotate) {
        int r = member->is_done ? 0 : await_or_remove(rotate, member, rotate->rotation.message);

        if (r != 0)
            return r;
    }
    return 0;
}

int rotate_check_members(struct rotate *rotate) {
    struct contacts contacts = {0};
    int r = list_members(rotate, &contacts);

    for (size_t i = 0; r == 0 && i < contacts.count; i++) {
        bool took_part = false;

        FOR_EACH_MEMBER (member, rotate) {
            took_part |= strcmp(member->contact.name, contacts.list[i].name) == 0;
        }
        if (!took_part)
            r = failure_set(&rotate->node.task->failure, ERROR_CONFIGURATION_CONFLICT,
                            "%s has become a member meanwhile, and may trust the old CA.",
                            contacts.list[i].name);
    }
    return r;
}

void rotate_refresh(struct rotate *rotate) {
    FOR_EACH_MEMBER (member, rotate) {
        ask(rotate, member, rotate->rotation.message);
    }
}

bool rotate_has_switched(const struct rotate *rotate) {
    for (size_t i = 0; i < rotate->count; i++) {
        const Answer *answer = participant_answer(&rotate->members[i]);

        if (answer && signs_with(answer, rotate->rotation.new.certificate))
            return true;
    }
    return false;
}

/* This compares the CRLs in the members' files, not those in use, because each stage of the
 * rotation reloads the files. */
void rotate_compare_revocations(struct rotate *rotate) {
    bool *differ = &rotate->node.survey.rotation.crls_differ;
    const char *first = NULL;

    *differ = false;
    if (rotate_has_switched(rotate))
        return;
    FOR_EACH_MEMBER (member, rotate) {
        const Answer *answer = member->answer->rotate_authority;
        const char *summary = answer->stored_local_revocations;

        /* Skip a member with an obstacle. It may not have read its files, and it stops the command
         * anyway. */
        if (answer->obstacle[0])
            continue;
        first = first ?: summary;
        *differ |= strcmp(first, summary) != 0;
    }
}

int rotate_check_revocations(struct rotate *rotate) {
    /* With --stolen, or after the switch to the new CA, the CRLs no longer decide who gets a
     * certificate from the new CA. */
    if (rotate->node.survey.rotation.is_stolen || rotate_has_switched(rotate))
        return 0;
    FOR_EACH_MEMBER (member, rotate) {
        int r = await_or_remove(rotate, member, NULL);

        if (r != 0)
            return r;
        note_obstacle(rotate, member);
    }
    rotate_compare_revocations(rotate);
    return rotate_check(rotate);
}
