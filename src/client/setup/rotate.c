/* certificate rotate: replaces the CA. docs/internals/rotation.md gives the reason for each step.
 */
#include <errno.h>
#include <unistd.h>

#include "base/file.h"
#include "client/certificates/new_authority.h"
#include "client/setup/credentials.h"
#include "client/setup/former.h"
#include "client/setup/rotate_members.h"
#include "client/setup/setup.h"
#include "config/parser.h"

/* Within this time, the units of root on the other members have noticed the new CA. */
enum { ROOT_RENEWAL_S = 6 };

/* Where the current rotation comes from. */
enum origin {
    ORIGIN_NEW,     /* it exists only in memory */
    ORIGIN_SAVED,   /* an earlier run on this machine has created it */
    ORIGIN_FOREIGN, /* its new key may be known to a thief, so another rotation follows */
};

/* Lists with commas; NULL: nobody. */
struct users {
    char *renewing, *locked_out;
    char *missing; /* those of the renewing ones that --force has left behind */
};

static void users_deinit(struct users *users) {
    free(users->renewing);
    free(users->locked_out);
    free(users->missing);
}

/* ---- the plan ---- */

static int create_rotation(struct rotate *rotate, bool stolen) {
    _cleanup_(authority_deinit) struct authority current = {0};
    struct task *task = rotate->node.task;
    int r = rotate->node.options.renews_certificate
                ? authority_load(CONFIG_AUTHORITY_DIRECTORY, &current, &task->failure)
                : ERROR_NOT_FOUND;

    if (r == ERROR_NOT_FOUND || (r == 0 && X509_self_signed(current.certificate, 0) != 1))
        return failure_set(
            &task->failure, ERROR_UNSUPPORTED,
            "%s has no CA from \"raftkvctl init\", but an external one or none. " BY_HAND,
            task->name);
    if (r != 0)
        return r;
    rotation_deinit(&rotate->rotation);
    return rotation_create(&rotate->rotation, &current, stolen, rotate->node.options.lifetime_ms,
                           &task->failure);
}

/* A saved rotation that this node has not seen may have reached the members before it. */
static bool is_current(const struct rotation *saved, const struct rotation *of_node) {
    _cleanup_(authority_deinit) struct authority current = {0};
    struct failure ignored;

    return rotation_is_same(saved, of_node) ||
           (saved->message && !rotation_is_unfinished(of_node) &&
            authority_load(CONFIG_AUTHORITY_DIRECTORY, &current, &ignored) == 0 &&
            X509_cmp(current.certificate, saved->old) == 0);
}

static int choose_rotation(struct rotate *rotate, enum origin *ret) {
    _cleanup_(rotation_deinit) struct rotation of_node = {0};
    struct rotation *saved = &rotate->rotation;
    struct task *task = rotate->node.task;
    int r = rotation_load(saved, CONFIG_AUTHORITY_DIRECTORY, &task->failure)
                ?: rotation_load(&of_node, rotate->node.marker.directory, &task->failure);

    if (r != 0)
        return r;
    if (is_current(saved, &of_node)) {
        *ret = task->arguments->stolen && !saved->message->stolen ? ORIGIN_FOREIGN : ORIGIN_SAVED;
        return 0;
    }
    if (!rotation_is_unfinished(&of_node)) {
        *ret = ORIGIN_NEW;
        return create_rotation(rotate, task->arguments->stolen);
    }
    rotation_deinit(saved);
    rotate->rotation = of_node;
    of_node = (struct rotation){0};
    *ret = ORIGIN_FOREIGN;
    return 0;
}

static bool is_stolen(const struct rotate *rotate) {
    return rotate->node.task->arguments->stolen || rotate->rotation.message->stolen;
}

static bool administers(const Raftkv__V1__AccessResponse *access, const Raftkv__V1__User *user) {
    for (size_t i = 0; i < user->n_roles; i++)
        for (size_t j = 0; j < access->n_roles; j++)
            if (access->roles[j]->administer && strcmp(access->roles[j]->name, user->roles[i]) == 0)
                return true;
    return false;
}

static int find_users(struct rotate *rotate, struct users *users) {
    Raftkv__V1__AccessRequest body = RAFTKV__V1__ACCESS_REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    int r = new_node_call(&rotate->node, rotate->own_directory, REQUEST_OF(ACCESS, access, &body),
                          &response);

    for (size_t i = 0; r == 0 && i < response->access->n_users; i++) {
        const Raftkv__V1__User *user = response->access->users[i];
        bool renews = !is_stolen(rotate) && !administers(response->access, user);

        word_list_add(renews ? &users->renewing : &users->locked_out, ", ", user->name);
    }
    return r;
}

/* ---- the confirmation ---- */

static bool is_among(char *const *words, const char *wanted) {
    while (*words && strcmp(*words, wanted) != 0)
        words++;
    return *words;
}

/* The message does not show the key, so that nobody copies it from there. */
static int check_keys(const struct rotate *rotate) {
    struct task *task = rotate->node.task;
    char *const *keys = task->arguments->positional;

    if (!*keys && !(is_stolen(rotate) && task->arguments->yes))
        return 0;
    for (size_t i = 0; i < rotate->count; i++) {
        const struct contact *contact = &rotate->members[i].contact;

        if (!rotate->members[i].is_left_out && strcmp(contact->name, task->name) != 0 &&
            !is_among(keys, contact->key_id.text))
            return failure_set(&task->failure, ERROR_PERMISSION_DENIED,
                               "The key of %s at %.100s is not among the arguments, so it may be "
                               "an impostor. Nothing was changed. To get the key, run \"raftkvctl "
                               "-o json certificate show " CONFIG_DIRECTORY
                               "/%s/tls.crt\" on that machine.",
                               contact->name, contact->address, contact->name);
    }
    return 0;
}

static void describe(const struct rotate *rotate, const struct users *users, enum origin origin) {
    if (origin == ORIGIN_FOREIGN)
        fputs("Another replacement of the CA is in progress. It will be finished first.\n", stderr);
    fputs("These members get the key of a new CA, and stop trusting the old one:\n", stderr);
    for (size_t i = 0; i < rotate->count; i++) {
        const struct participant *member = &rotate->members[i];

        fprintf(stderr, "  %s  %s  %s\n", member->contact.name, member->contact.address,
                member->is_left_out ? "does not answer, and WILL BE REMOVED instead"
                                    : member->contact.key_id.text);
    }
    if (users->renewing)
        fprintf(stderr, "These users renew their certificates: %s.\n", users->renewing);
    if (users->locked_out)
        fprintf(stderr, "These users must be invited again, except for root on a member: %s.\n",
                users->locked_out);
    fputs(is_stolen(rotate)
              ? "Check that the list has exactly your members. Compare each key with that of\n"
                "\"raftkvctl -o json certificate show " CONFIG_DIRECTORY
                "/NAME/tls.crt\" on its machine.\n"
              : "If somebody may be using the old CA's key, stop here and use --stolen.\n",
          stderr);
}

/* ---- the stages ---- */

static bool has_switched(const struct rotate *rotate) {
    for (size_t i = 0; i < rotate->count; i++)
        if (!rotate->members[i].is_left_out && rotate->members[i].answer &&
            rotate->members[i].answer->rotate_authority->stage >= STAGE(SWITCH))
            return true;
    return false;
}

static int move_users(struct rotate *rotate, struct users *users) {
    struct task *task = rotate->node.task;
    int r;

    if (rotate->own_directory)
        new_authority_take_local(rotate->own_directory);
    if (is_stolen(rotate) || has_switched(rotate))
        return 0;
    if (!users->renewing) {
        sleep(ROOT_RENEWAL_S);
        return 0;
    }
    free(TAKE(users->missing));
    r = rotate_await_users(rotate, users->renewing, &users->missing);
    if (r != 0)
        return r;
    if (!users->missing)
        task_report(task, "The users have certificates of the new CA.");
    if (!task->arguments->yes)
        fputs("Now restart the programs that read their TLS files only at their start.\n", stderr);
    r = task_ask(task);
    if (r != 0)
        failure_set(&task->failure, ERROR_INTERNAL, "Both CAs remain valid.");
    return r;
}

/* Whatever their state, since one that counts as closed may open again. */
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

static int forget_rotation(struct task *task) {
    _cleanup_free_ char *path = certificate_path(CONFIG_AUTHORITY_DIRECTORY, FILE_ROTATION);

    if (unlink(path) < 0 && errno != ENOENT)
        return task_fail_errno(task, path);
    errno = -sync_directory_at(AT_FDCWD, CONFIG_AUTHORITY_DIRECTORY);
    return errno != 0 ? task_fail_errno(task, path) : 0;
}

static int run_stages(struct rotate *rotate, struct users *users) {
    struct task *task = rotate->node.task;
    int r = rotate_reach(rotate, STAGE(TRUST)) ?: rotate_reach(rotate, STAGE(RENEW));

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
    return forget_rotation(task);
}

static int begin(struct rotate *rotate) {
    struct task *task = rotate->node.task;
    int r = former_copy_credentials(task, CONFIG_AUTHORITY_DIRECTORY);

    for (size_t i = 0; i < rotate->count; i++)
        rotate->members[i].joined_later = false;
    if (r == 0)
        r = rotation_save(&rotate->rotation, CONFIG_AUTHORITY_DIRECTORY, CERTIFICATE_AUTHORITY,
                          &task->failure);
    if (r == 0)
        task_report(task, "Created a new CA.");
    return r;
}

static int replace_authority(struct rotate *rotate) {
    _cleanup_(users_deinit) struct users users = {0};
    struct task *task = rotate->node.task;
    enum origin origin = ORIGIN_NEW;
    int r = choose_rotation(rotate, &origin) ?: rotate_find_members(rotate);

    if (r == 0)
        r = check_keys(rotate) ?: find_users(rotate, &users);
    if (r != 0)
        return r;
    if (!task->arguments->yes)
        describe(rotate, &users, origin);
    r = task_ask(task) ?: rotate_remove_left_out(rotate);
    if (r == 0 && origin == ORIGIN_FOREIGN)
        r = run_stages(rotate, &users) ?: create_rotation(rotate, is_stolen(rotate));
    if (r == 0 && origin != ORIGIN_SAVED)
        r = begin(rotate);
    if (r == 0)
        r = run_stages(rotate, &users);
    if (r != 0)
        return r;
    if (users.missing)
        word_list_add(&users.locked_out, ", ", users.missing);
    if (users.locked_out)
        task_report(task, "Root keeps its access on the members. " INVITE_AGAIN "%s.",
                    users.locked_out);
    task_report(task, SAVE_AUTHORITY);
    return 0;
}

int run_rotate(struct invocation *invocation, const struct arguments *arguments) {
    _cleanup_(rotate_deinit) struct rotate rotate = {0};
    _cleanup_free_ char *own_directory = NULL;
    struct task task;

    if (task_require_terminal(invocation, "certificate rotate") != 0)
        return EXIT_STATUS_USAGE;
    task_init(&task, invocation, SETUP_ROTATE);
    certificate_directory(arguments, &(struct identity){.kind = CERTIFICATE_USER}, &own_directory,
                          NULL);
    rotate.own_directory = own_directory;
    return task_end(&task, new_node_open_local(&rotate.node, &task) ?: replace_authority(&rotate));
}
