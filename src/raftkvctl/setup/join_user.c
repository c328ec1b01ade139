/* Implements join for a user or an application. It writes the certificate, and a client.conf next
 * to it. */
#include <grp.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/environment.h"
#include "cluster/saved_endpoints.h"
#include "base/shell.h"
#include "base/user_name.h"
#include "config/client_options.h"
#include "config/parser.h"
#include "library/internal.h"
#include "proto/access_list.h"
#include "raftkvctl/certificates/local_cluster.h"
#include "raftkvctl/setup/credentials.h"
#include "raftkvctl/setup/dependents.h"
#include "raftkvctl/setup/former.h"
#include "raftkvctl/setup/join.h"
#include "raftkvctl/setup/old_certificate.h"
#include "raftkvctl/transport/invitation.h"

static int write_configuration(struct task *task, const char *directory, const char *endpoints) {
    _cleanup_free_ char *path = xasprintf("%s/" CONFIG_CLIENT_FILE, directory);
    _cleanup_free_ char *usual = client_options_file_of_user(OWN_ENVIRONMENT), *text = NULL,
                        *settings = NULL;
    _cleanup_free_ char *usual_target = NULL;
    int r = task_read(task, path, &text);

    if (r != 0)
        return r;
    if (text && !saved_endpoints_are_from_join(text)) {
        task_report(task, "Kept your %s. The cluster's endpoints are %s.", path, endpoints);
        return 0;
    }
    settings = xasprintf(
        "# While that line is first, Endpoints= follows the cluster's members. See "
        "raftkv-client.conf(5).\n[Client]\n" SAVED_MEMBERS_COMMENT "%s\nEndpoints=%s\nTLS=\"%s\"\n",
        endpoints, endpoints, directory);
    r = task_write_configuration(task, directory, CONFIG_CLIENT_FILE, settings);
    if (r != 0)
        return r;
    usual_target = usual ? realpath(usual, NULL) : NULL;
    if (task->arguments->cluster)
        task_report(task, "Wrote %s. Select this cluster with --cluster=%s, or $%s.", path,
                    task->arguments->cluster, CLUSTER_VARIABLE);
    else if (usual_target && strcmp(usual_target, path) == 0)
        task_report(task, "Wrote %s.", path);
    else
        task_report(task, "Wrote %s. Pass it to raftkvctl with --config=.", path);
    return 0;
}

static bool is_from_token(const char *directory, const struct invitation_token *token) {
    _cleanup_(certificate_free) X509 *certificate = NULL;
    struct failure ignored;

    return certificate_load(directory, &certificate, &ignored) == 0 &&
           certificate_terms(certificate, 0).invitation == token->id &&
           credentials_trust(directory, token);
}

static struct plan make_plan(struct task *task, const struct invitation_token *token,
                             const struct marker *marker) {
    const struct survey survey = {
        .is_user = true,
        .has_dependents = task->dependents.count > 0,
        .unfinished = marker->left_by,
        .own = credentials_exist(marker->directory) ? OWN_USER : OWN_NONE,
        .is_of_token = is_from_token(marker->directory, token),
    };

    hazard_set_subject(task, HAZARD_USER_KEY, "%s", marker->directory);
    return plan_make(SETUP_JOIN, &survey);
}

/* Installs the new certificate, and then revokes the old one. The order matters: the revocation
 * disconnects running programs, which need the new files to reconnect. */
static int replace_credentials(struct task *task, const struct invitation_token *token,
                               const struct marker *marker,
                               const Raftkv__V1__UseInvitationResponse *response,
                               const char *members) {
    _cleanup_(old_certificate_close) struct old_certificate old = {0};
    int r;

    if (!marker_key_is_installed(marker))
        old_certificate_open(&old, marker->directory,
                             credentials_trust(marker->directory, token) ? members : NULL);
    else if (task->arguments->force)
        shortfall("The interrupted attempt may not have revoked the old certificate of %s. If the "
                  "cluster still lists it as valid, revoke it on a member.",
                  task->name);
    r = credentials_install(task, marker, CERTIFICATE_USER, response);
    if (r != 0)
        return r;
    old_certificate_revoke(&old, false);
    return old_certificate_record_host(marker->directory, &task->failure);
}

/* Writes the user's certificate and client.conf. If the user has already joined, it does nothing,
 * and marker->key stays NULL. */
static int write_files(struct task *task, const struct invitation_token *token,
                       struct marker *marker) {
    const struct subject identity = {CERTIFICATE_USER, .name = task->name};
    _cleanup_(response_free) Response *response = NULL;
    _cleanup_free_ char *endpoints = NULL;
    _cleanup_free_ char *directory = TAKE(marker->directory);
    _cleanup_(certificate_free) X509 *certificate = NULL;
    struct cluster_ids replaced;
    struct plan plan;
    int r = marker_load(task, directory, marker);

    if (r != 0)
        return r;
    plan = make_plan(task, token, marker);
    r = task_check(task, plan.hazards);
    if (r != 0)
        return r;
    if (plan.steps == 0) {
        task_report(task, "User %s has already joined; nothing was changed.", task->name);
        return 0;
    }
    r = credentials_request(task, token, marker, &identity, NULL, &response);
    if (r != 0)
        return r;
    replaced = response_replaced_clusters(response);
    /* Record the replaced clusters. If that fails, the user's first command tries again. */
    if (certificate_from_pem(text_bytes(response->use_invitation->certificate), &certificate,
                             &task->failure) == 0)
        (void)replaced_files_save(
            &(struct replaced_places){directory, .authority = replaced_authority_of(certificate)},
            &replaced);
    endpoints = invitation_list_members(token, response->use_invitation);
    r = replace_credentials(task, token, marker, response->use_invitation, endpoints);
    if (r != 0)
        return r;
    return write_configuration(task, directory, endpoints);
}

/* Whether root's own commands would use the new user's certificate from now on, although root has
 * not named the directory. */
static bool changes_user_of_root(const struct task *task) {
    if (task->arguments->directory || task->arguments->cluster || environment_value("RAFTKV_TLS"))
        return false;
    return geteuid() == 0 && !home_is_borrowed() && strcmp(task->name, ADMINISTRATOR) != 0;
}

static bool roles_administer(const Raftkv__V1__AccessResponse *access, char **roles, size_t count) {
    for (size_t i = 0; i < count; i++) {
        const Raftkv__V1__AccessRole *role = role_find(access, roles[i]);

        if (role && role->administer)
            return true;
    }
    return !roles_are_enforced(access);
}

/* Whether the invited user is an administrator once the token has been used. */
static bool will_administer(const struct local_cluster *cluster,
                            const struct invitation_token *token) {
    const Raftkv__V1__InvitationsResponse *all = cluster->invitations->invitations;
    const Raftkv__V1__AccessResponse *access = cluster->access->access;
    const Raftkv__V1__User *user = user_find(access, token->name);

    for (size_t i = 0; i < all->n_invitations; i++) {
        const Raftkv__V1__Invitation *invitation = all->invitations[i];

        if (invitation->id == token->id && invitation->grants_roles)
            return roles_administer(access, invitation->roles, invitation->n_roles);
    }
    return roles_administer(access, user ? user->roles : NULL, user ? user->n_roles : 0);
}

/* On a member, checks whether this join would give root the identity of a user who is not an
 * administrator. If so, it refuses or warns, because root's commands and backup jobs would run as
 * that user from then on. */
static int check_root_stays_administrator(struct task *task, const struct invitation_token *token,
                                          const char *directory) {
    _cleanup_free_ char *word = shell_word(directory);
    _cleanup_(local_cluster_close) struct local_cluster cluster = {0};
    bool is_known;

    if (!changes_user_of_root(task) || is_from_token(directory, token) || marker_exists(directory))
        return 0;
    local_cluster_open(&cluster, CONFIG_AUTHORITY_DIRECTORY);
    is_known = cluster.transport && credentials_trust(CONFIG_AUTHORITY_DIRECTORY, token);
    if (!cluster.exists || (is_known && will_administer(&cluster, token)))
        return 0;
    if (is_known && !task->arguments->force)
        return failure_set(&task->failure, ERROR_ALREADY_EXISTS,
                           "Root administers this member, but would become the user %s, who is not "
                           "an administrator. Name the application's directory with --directory=. "
                           "To change root's user anyway, use --force.",
                           task->name);
    warning("Root's commands on this member will run as the user %s, so its backups may fail. To "
            "undo that, run \"raftkvctl leave --directory=%s\".",
            task->name, word);
    return 0;
}

typedef int directory_step(struct task *task, const struct invitation_token *token,
                           struct marker *marker);

static int finish(struct task *task, const struct invitation_token *, struct marker *marker) {
    return marker_remove(task, marker, CERTIFICATE_USER);
}

/* Runs `step` as the owner of the TLS directory if the caller is root. Root may be setting up the
 * directory of an application, which must be able to read its key. Acting as the owner also keeps
 * that user's symbolic links from redirecting what root reads and writes. */
static int run_as_owner(directory_step *step, struct task *task,
                        const struct invitation_token *token, struct marker *marker) {
    const gid_t group = getegid();
    const int count = getgroups(0, NULL);
    _cleanup_free_ gid_t *groups = NULL;
    struct stat status;
    int r;

    if (fstat(task->lock, &status) < 0)
        return task_fail_errno(task, marker->directory);
    if (geteuid() != 0 || status.st_uid == 0)
        return step(task, token, marker);
    groups = xcalloc((size_t)count + 1, sizeof *groups);
    check(count >= 0 && getgroups(count, groups) == count);
    /* Set the groups to their current value, to test that they can be restored afterwards. */
    if (setgroups((size_t)count, groups) < 0)
        return task_fail_errno(task, marker->directory);
    if (owner_take_groups(&status) < 0 || seteuid(status.st_uid) < 0)
        r = task_fail_errno(task, marker->directory);
    else
        r = step(task, token, marker);
    check(seteuid(0) == 0 && setegid(group) == 0 && setgroups((size_t)count, groups) == 0);
    return r;
}

int join_as_user(struct task *task, const struct invitation_token *token) {
    const struct subject identity = {CERTIFICATE_USER, .name = task->name};
    _cleanup_(marker_deinit) struct marker marker = {0};
    _cleanup_free_ char *given = NULL, *directory = NULL;
    int r = 0;

    if (task->arguments->cluster)
        given = xstrdup(task->arguments->named.directory);
    else
        r = certificate_directory(task->arguments, &identity, &given, &task->failure);
    if (r == 0)
        r = check_root_stays_administrator(task, token, given);
    if (r == 0)
        r = task_lock(task, given, CERTIFICATE_USER);
    if (r != 0)
        return r;
    directory = realpath(given, NULL);
    if (!directory)
        return task_fail_errno(task, given);
    if (strpbrk(directory, "\"\r\n"))
        return failure_set(&task->failure, ERROR_INVALID_ARGUMENT,
                           CONFIG_CLIENT_FILE " cannot name a directory with a double quote or a "
                                              "line break in its path. Use --directory=.");
    marker.directory = xstrdup(directory);
    if (!credentials_trust(directory, token) || marker_exists(directory))
        dependents_find(task, directory, false);
    r = run_as_owner(write_files, task, token, &marker);
    if (r != 0 || !marker.key)
        return r;
    former_warn_if_refused(token->cluster_id, directory, directory);
    dependents_restart(task);
    r = credentials_keep_renewed(task, directory);
    return r != 0 ? r : run_as_owner(finish, task, token, &marker);
}
