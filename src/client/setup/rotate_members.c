#include "client/setup/rotate_members.h"

#include <unistd.h>

#include "base/address.h"
#include "base/check.h"
#include "base/cluster/signer.h"

enum {
    POLL_INTERVAL_US = 100 * 1000,
    SLOW_POLL_INTERVAL_US = 500 * 1000,
    USERS_TIMEOUT_MS = 60 * 1000, /* unless --timeout= is given */
    SETTLING_MS = 15 * 1000,      /* until the nodes know that all machines of a user have asked */
};

typedef Raftkv__V1__RotateAuthorityResponse Answer;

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

/* ---- one member ---- */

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

static bool signs_with(const Answer *answer, const X509 *authority) {
    uint8_t fingerprint[SIGNER_HASH_SIZE];

    certificate_fingerprint(authority, fingerprint);
    return bytes_compare(bytes_in(answer->authority),
                         (struct bytes){fingerprint, sizeof fingerprint}) == 0;
}

static bool has_reached(const Answer *answer, const Raftkv__V1__Rotation *rotation) {
    return !rotation || (strcmp(answer->new_certificate, rotation->new_certificate) == 0 &&
                         answer->stage >= rotation->stage);
}

static bool is_linked(const struct rotate *rotate, const char *name) {
    struct contact self = contact_of_node(&rotate->node);
    _cleanup_(response_free) Response *own = contact_status(&rotate->node, &self, true);

    for (size_t i = 0; own && i < own->status->n_members; i++)
        if (strcmp(own->status->members[i]->name, name) == 0)
            return own->status->members[i]->answers;
    return false;
}

/* If only this command cannot reach a member, the fault may well be on this machine. */
static int give_up(struct rotate *rotate, struct participant *member, const char *reason) {
    const char *name = member->contact.name;
    bool is_down = !is_self(rotate, member) && !is_linked(rotate, name);

    member->is_left_out = is_down && rotate->node.task->arguments->force;
    if (member->is_left_out)
        return 0;
    return failure_set(
        &rotate->node.task->failure, ERROR_TIMEOUT, "Still waiting for member %s. %.230s %s", name,
        reason,
        is_down
            ? "Repeat this command when it is back, or use --force to remove it from the cluster."
            : "It is running, so --force does not remove it. Check the clocks of both machines, "
              "the firewall, and its journal.");
}

/* Repeats the request until it has had its effect, or the member is left out. */
static int await(struct rotate *rotate, struct participant *member,
                 Raftkv__V1__Rotation *rotation) {
    struct task *task = rotate->node.task;
    uint64_t deadline = task_deadline(task);
    const char *name = member->contact.name;

    for (bool has_told = false;; usleep(has_told ? SLOW_POLL_INTERVAL_US : POLL_INTERVAL_US)) {
        int r = ask(rotate, member, rotation);
        bool is_late = transport_left(deadline) == 0;

        /* A link that stays outdated costs only a reconnection. */
        if (r == 0 && has_reached(member->answer->rotate_authority, rotation) &&
            (!rotation || !member->answer->rotate_authority->links_outdated || is_late))
            return 0;
        if (r == ERROR_UNSUPPORTED && !rotation)
            return failure_set(&task->failure, ERROR_UNSUPPORTED,
                               "%s runs a release before 0.5.0, so nothing was changed. Upgrade "
                               "all members first.",
                               name);
        if (r > 0 && r != ERROR_BUSY && r != ERROR_UNAVAILABLE && r != ERROR_TIMEOUT)
            return failure_set(&task->failure, member->failure.code, "%s: %.400s", name,
                               member->failure.message);
        if (is_late)
            return give_up(rotate, member, r != 0 ? member->failure.message : "Its disk is slow.");
        if (r != 0 && !has_told)
            notice("Waiting for member %s. %s", name, member->failure.message);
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

static int check_answer(struct rotate *rotate, struct participant *member) {
    const Answer *answer = member->answer->rotate_authority;
    const struct rotation *rotation = &rotate->rotation;
    struct failure *failure = &rotate->node.task->failure;
    const char *name = member->contact.name;

    if (answer->obstacle[0])
        return failure_set(failure, ERROR_UNSUPPORTED, "%s %.200s. " BY_HAND, name,
                           answer->obstacle);
    if (is_in(answer, rotation))
        return 0;
    if (answer->stage != STAGE(NONE) && answer->stage != STAGE(FINISHED))
        return failure_set(failure, ERROR_ALREADY_EXISTS,
                           "%s has not finished another replacement of the CA, so nothing was "
                           "changed. Run this command there.",
                           name);
    member->joined_later = signs_with(answer, rotation->new.certificate);
    if (!member->joined_later && !signs_with(answer, rotation->old))
        return failure_set(failure, ERROR_UNSUPPORTED,
                           "%s has no usable copy of this machine's CA. " BY_HAND, name);
    return 0;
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
            r = check_answer(rotate, member);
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

/* Every machine asks the members in the same order, so the first decides between two commands. */
int rotate_reach(struct rotate *rotate, Raftkv__V1__RotationStage stage) {
    rotate->rotation.message->stage = stage;
    FOR_EACH_MEMBER(member, rotate) {
        int r = member->joined_later ? 0 : await(rotate, member, rotate->rotation.message);

        if (r == 0 && member->is_left_out)
            r = remove_member(rotate, member);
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

        FOR_EACH_MEMBER(member, rotate) {
            took_part |= strcmp(member->contact.name, contacts.list[i].name) == 0;
        }
        if (!took_part)
            r = failure_set(&rotate->node.task->failure, ERROR_CONFIGURATION_CONFLICT,
                            "%s has become a member meanwhile, and may trust the old CA.",
                            contacts.list[i].name);
    }
    return r;
}

/* ---- users ---- */

static bool lists(char *const *names, size_t count, const char *name) {
    for (size_t i = 0; i < count; i++)
        if (strcmp(names[i], name) == 0)
            return true;
    return false;
}

/* Returns a malloc'd list, or NULL. Sets *is_settling if a user in it has just been renewed. */
static char *find_missing_users(struct rotate *rotate, const char *users, bool *is_settling) {
    _cleanup_free_ char *copy = xstrdup(users);
    char *missing = NULL, *rest = copy, *name;

    FOR_EACH_MEMBER(member, rotate) {
        ask(rotate, member, rotate->rotation.message);
    }
    while ((name = endpoint_next(&rest))) {
        bool is_ready = false, lags = false;

        FOR_EACH_MEMBER(member, rotate) {
            const Answer *answer = member->answer ? member->answer->rotate_authority : NULL;

            is_ready |= answer && lists(answer->ready_users, answer->n_ready_users, name);
            lags |= answer && lists(answer->lagging_users, answer->n_lagging_users, name);
        }
        *is_settling |= is_ready && lags;
        if (!is_ready || lags)
            word_list_add(&missing, ", ", name);
    }
    return missing;
}

int rotate_await_users(struct rotate *rotate, const char *users, char **ret_missing) {
    struct task *task = rotate->node.task;
    uint64_t deadline =
        task->arguments->timeout_given ? task_deadline(task) : transport_now() + USERS_TIMEOUT_MS;
    _cleanup_free_ char *shown = NULL;
    bool is_settling;

    do {
        char *missing;

        is_settling = false;
        missing = find_missing_users(rotate, users, &is_settling);
        if (!missing)
            return 0;
        if (!shown || strcmp(shown, missing) != 0)
            notice("Waiting for the machines of these users: %s.", missing);
        free(shown);
        shown = missing;
        usleep(SLOW_POLL_INTERVAL_US);
    } while (transport_left(deadline + (is_settling ? SETTLING_MS : 0)) > 0);
    if (!task->arguments->force)
        return failure_set(
            &task->failure, ERROR_TIMEOUT,
            "Still waiting for these users: %.250s. Both CAs remain valid. Run "
            "\"raftkvctl certificate renew\" on their machines, or use --force to go "
            "on without them. A user whose certificates are revoked cannot renew.",
            shown);
    *ret_missing = TAKE(shown);
    return 0;
}
