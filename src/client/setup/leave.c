/*
 * leave: undoes init or join on this machine. It examines everything and asks before it changes
 * anything. The node then leaves the cluster and stops. The marker is created before the first file
 * is deleted and removed after the last, so the command can be repeated.
 */
#include <errno.h>
#include <unistd.h>

#include "base/address.h"
#include "base/cleanup.h"
#include "base/store_text.h"
#include "client/certificates/renewal.h"
#include "client/setup/credentials.h"
#include "client/setup/new_node.h"
#include "client/setup/removal.h"
#include "client/setup/setup.h"
#include "config/local_nodes.h"
#include "config/parser.h"
#include "tls/user.h"

/* How long a node may take to record a removal whose response was lost. */
enum { NOTICE_MS = 2000, POLL_INTERVAL_US = 50 * 1000 };

enum membership { NOT_A_MEMBER, MEMBER, ONLY_VOTER, MEMBERSHIP_UNKNOWN };

struct plan {
    struct new_node node;
    const char *own_directory; /* may be NULL */
    enum membership membership;
    bool deletes_authority, deletes_own;
};

/* ---- a user ---- */

static int forget_user(struct task *task, const char *directory) {
    _cleanup_free_ char *absolute = realpath(directory, NULL), *unit = NULL;
    int r;

    if (!absolute)
        return task_fail_errno(task, directory);
    unit = renewal_unit_name(absolute);
    r = remove_unit(task, unit);
    if (r == 0)
        r = remove_own_configuration(task, directory, CONFIG_CLIENT_FILE);
    if (r == 0)
        r = remove_credentials(task, directory, "the user's key and certificate");
    if (r == 0 && marker_exists(directory))
        r = marker_remove(task, &(struct marker){.directory = absolute}, CERTIFICATE_USER);
    if (r == 0 && !task->arguments->directory)
        rmdir(directory);
    return r;
}

static int leave_as_user(struct task *task, const char *directory) {
    _cleanup_(certificate_summary_deinit) struct certificate_summary summary = {0};
    _cleanup_(certificate_free) X509 *certificate = NULL;
    int r = certificate_load(directory, &certificate, &task->failure);

    if (r == 0)
        certificate_summarize(certificate, &summary);
    else if (r != ERROR_NOT_FOUND)
        return r;
    if (certificate ? summary.identity.kind != CERTIFICATE_USER ||
                          !certificate_terms(certificate, 0).renewable
                    : !marker_exists(directory))
        return failure_set(
            &task->failure, ERROR_NOT_FOUND,
            "%s has no user's certificate from init or join, so nothing was changed.", directory);
    task->kind = "user";
    task->name = xstrdup(certificate ? summary.identity.name : "");
    r = task_lock(task, directory, CERTIFICATE_USER);
    if (r == 0 && !task->arguments->yes)
        fprintf(stderr,
                "This deletes the key and certificate in %s. The user stays in the cluster.\n",
                directory);
    if (r == 0)
        r = task_ask(task);
    return r != 0 ? r : forget_user(task, directory);
}

/* ---- the membership ---- */

static bool was_removed(const struct new_node *node) {
    _cleanup_free_ char *path = xasprintf("%s/" DIRECTORY_IDENTITY, node->options.data_directory);
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    struct failure ignored;
    uint64_t index;

    if (certificate_file_read(path, &text, &ignored) != 0)
        return false;
    buffer_append(&text, "", 1);
    return store_text_get_number((const char *)text.data, "removed", &index) == 0;
}

static enum membership find_membership(struct plan *plan) {
    Raftkv__V1__MembersRequest body = RAFTKV__V1__MEMBERS_REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    struct new_node *node = &plan->node;
    bool is_listed = false, has_other_voter = false;

    if (node->marker.is_resumed || was_removed(node))
        return NOT_A_MEMBER;
    if (!node->has_data)
        return marker_exists(node->marker.directory) ? NOT_A_MEMBER : MEMBERSHIP_UNKNOWN;
    /* Without the file, its address is not known. */
    if (!node->text && !new_node_is_on_bus(node))
        return MEMBERSHIP_UNKNOWN;
    body.stale = true;
    if (new_node_call(&plan->node, plan->own_directory, REQUEST_OF(MEMBERS, members, &body),
                      &response) != 0)
        return was_removed(node) ? NOT_A_MEMBER : MEMBERSHIP_UNKNOWN;
    for (size_t i = 0; i < response->members->n_members; i++) {
        const Raftkv__V1__Member *member = response->members->members[i];

        if (strcmp(member->name, node->task->name) == 0)
            is_listed = true;
        else if (member->role == RAFTKV__V1__ROLE__ROLE_VOTER && !member->reserved)
            has_other_voter = true;
    }
    return is_listed && !has_other_voter ? ONLY_VOTER : MEMBER;
}

static int check_membership(struct plan *plan) {
    struct task *task = plan->node.task;

    plan->membership = find_membership(plan);
    if (task->arguments->force || plan->membership == NOT_A_MEMBER || plan->membership == MEMBER)
        return 0;
    if (plan->membership == ONLY_VOTER)
        return failure_set(&task->failure, ERROR_WOULD_LOSE_QUORUM,
                           "%s is the only voter, so nothing was changed. To delete the cluster "
                           "with all its keys, use --force.",
                           task->name);
    if (!plan->node.text)
        return failure_set(&task->failure, ERROR_UNAVAILABLE,
                           "%s is missing, so %s cannot leave its cluster, and nothing was "
                           "changed. Restore the file, or run \"raftkvctl member remove %s\" on "
                           "another node, stop this one, and use --force here.",
                           plan->node.file, task->name, task->name);
    return failure_set(&task->failure, ERROR_UNAVAILABLE,
                       "%s %s, so it cannot leave its cluster, and nothing was changed. %s "
                       "\"raftkvctl member remove %s\" on another node and use --force here.",
                       task->name, plan->node.has_data ? "does not answer" : "has lost its data",
                       plan->node.has_data ? "Start it, or run" : "Run", task->name);
}

static int leave_cluster(struct plan *plan) {
    Raftkv__V1__RemoveServerRequest body;
    struct task *task = plan->node.task;
    uint64_t deadline;
    int r;

    raftkv__v1__remove_server_request__init(&body);
    body.name = task->name;
    r = new_node_call(&plan->node, plan->own_directory,
                      REQUEST_OF(REMOVE_SERVER, remove_server, &body), NULL);
    /* The node stops when it learns of its removal, which may be before it has responded. */
    deadline = transport_now() + NOTICE_MS;
    while (r != 0 && !was_removed(&plan->node) && transport_left(deadline) > 0)
        usleep(POLL_INTERVAL_US);
    if (r == 0 || was_removed(&plan->node)) {
        task_report(task, "Removed %s from its cluster.", task->name);
        return 0;
    }
    if (!task->arguments->force) {
        notice("hint: If the cluster works without %s, run \"raftkvctl member remove %s\" on "
               "another node. Once it is removed, use --force here.",
               task->name, task->name);
        return r;
    }
    warning("%s", task->failure.message);
    plan->membership = MEMBERSHIP_UNKNOWN;
    return 0;
}

/* ---- the files ---- */

static bool trust_same_authority(const char *first, const char *second) {
    _cleanup_(certificates_free) STACK_OF(X509) *ours = NULL, *theirs = NULL;
    _cleanup_free_ char *our_path = certificate_path(first, FILE_AUTHORITIES);
    _cleanup_free_ char *their_path = certificate_path(second, FILE_AUTHORITIES);
    _cleanup_(buffer_deinit) struct buffer our_text = BUFFER_NULL, their_text = BUFFER_NULL;
    struct failure ignored;

    if (certificates_load(our_path, &ours, &our_text, &ignored) != 0 ||
        certificates_load(their_path, &theirs, &their_text, &ignored) != 0)
        return false;
    for (int i = 0; i < sk_X509_num(theirs); i++)
        if (certificates_contain(ours, sk_X509_value(theirs, i)))
            return true;
    return false;
}

/* Whether the directory is for the node's cluster, and no other node of this machine needs it. */
static bool is_only_for(const struct new_node *node, const char *directory) {
    _cleanup_free_ struct local_node *nodes = NULL;
    size_t count = local_nodes_list(&nodes);

    for (size_t i = 0; i < count; i++) {
        _cleanup_free_ char *other = xasprintf(CONFIG_DIRECTORY "/%s", nodes[i].name);

        if (strcmp(nodes[i].name, node->task->name) != 0 && trust_same_authority(other, directory))
            return false;
    }
    /* An unfinished init or join writes the CA before the node's files. */
    if (count == 0 && !node->marker.is_resumed && !credentials_exist(node->marker.directory))
        return trust_same_authority(authority_directory(node->task->arguments), directory);
    return trust_same_authority(node->marker.directory, directory);
}

static void describe(const struct plan *plan) {
    static const char *const effects[] = {
        [NOT_A_MEMBER] = "is not in a cluster. This stops it",
        [MEMBER] = "will be removed from its cluster. This also stops it",
        [ONLY_VOTER] = "is the only voter, so ALL KEYS WILL BE LOST. This stops it",
        [MEMBERSHIP_UNKNOWN] = "may still be a member, or even the only one. This stops it",
    };
    const struct new_node *node = &plan->node;

    fprintf(stderr,
            "%s %s, disables its units, and deletes:\n  its data in %s\n  %s\n"
            "  its key and certificate in %s\n",
            node->task->name, effects[plan->membership], node->options.data_directory, node->file,
            node->marker.directory);
    if (plan->deletes_authority)
        fprintf(stderr, "  the CA in %s; invitations and renewals need a copy on another node\n",
                authority_directory(node->task->arguments));
    if (plan->deletes_own)
        fprintf(stderr, "  your key and certificate in %s\n", plan->own_directory);
}

static int stop_units(struct task *task) {
    static const char *const units[][2] = {
        {"raftkv-archive", "service"}, {"raftkv-backup", "timer"}, {"raftkv", "service"}};
    int r = 0;

    for (size_t i = 0; r == 0 && i < sizeof units / sizeof *units; i++) {
        _cleanup_free_ char *unit = xasprintf("%s@%s.%s", units[i][0], task->name, units[i][1]);

        r = remove_unit(task, unit);
    }
    return r;
}

/* The node's ca.crt shows which other directories are its cluster's, so it goes after them. */
static int delete_files(struct plan *plan) {
    struct new_node *node = &plan->node;
    struct task *task = node->task;
    const char *authority = authority_directory(task->arguments);
    _cleanup_free_ char *file = xasprintf("%s.conf", task->name);
    _cleanup_close_ int lock = -1;
    int r = lock_data(task, node->options.data_directory, plan->membership != ONLY_VOTER, &lock);

    if (r == 0)
        r = marker_create(task, &node->marker, CERTIFICATE_NODE);
    if (r == 0)
        r = remove_data(task, node->options.data_directory);
    if (r == 0 && plan->deletes_own)
        r = forget_user(task, plan->own_directory);
    if (r == 0 && plan->deletes_authority)
        r = remove_credentials(task, authority, "the CA");
    if (r == 0 && plan->deletes_authority)
        rmdir(authority);
    if (r == 0)
        r = remove_credentials(task, node->marker.directory, "the node's key and certificate");
    if (r == 0)
        r = remove_own_configuration(task, CONFIG_DIRECTORY, file);
    return r != 0 ? r : marker_remove(task, &node->marker, CERTIFICATE_NODE);
}

/* ---- a node ---- */

/* Whether init or join has written to this TLS directory of a node. */
static bool is_from_setup(const char *directory) {
    _cleanup_(certificate_free) X509 *certificate = NULL;
    struct failure ignored;

    return marker_exists(directory) ||
           (certificate_load(directory, &certificate, &ignored) == 0 &&
            certificate_is_of_node(certificate) && certificate_terms(certificate, 0).renewable);
}

static int make_plan(struct plan *plan) {
    struct new_node *node = &plan->node;
    struct task *task = node->task;

    if (!node->text && !is_from_setup(node->marker.directory))
        return failure_set(&task->failure, ERROR_NOT_FOUND,
                           "%s does not exist, and %s has no certificate from init or join, so "
                           "nothing was changed.%s",
                           node->file, node->marker.directory,
                           node->has_data ? " The node has data. Use \"raftkvctl member remove\", "
                                            "disable its unit, and move its files away. To "
                                            "delete only a user's files, use --directory=."
                                          : "");
    if (node->text && !new_node_was_created_by(node, NULL))
        return failure_set(&task->failure, ERROR_NOT_FOUND,
                           "%s was not written by init or join, so nothing was changed. To remove "
                           "another node, use \"raftkvctl member remove\", and disable its unit.",
                           node->file);
    plan->deletes_authority = is_only_for(node, authority_directory(task->arguments));
    plan->deletes_own = plan->own_directory && is_only_for(node, plan->own_directory);
    return check_membership(plan);
}

static int leave_as_node(struct task *task, struct plan *plan) {
    int r = task_lock(task, CONFIG_DIRECTORY, CERTIFICATE_NODE);

    if (r == 0)
        r = new_node_open(&plan->node, task);
    if (r == 0)
        r = make_plan(plan);
    if (r == 0 && !task->arguments->yes)
        describe(plan);
    if (r == 0)
        r = task_ask(task);
    if (r == 0 && plan->membership == MEMBER)
        r = leave_cluster(plan);
    if (r == 0)
        r = stop_units(task);
    if (r == 0)
        r = delete_files(plan);
    if (r == 0 && plan->membership == MEMBERSHIP_UNKNOWN)
        task_report(task,
                    "If the cluster still lists %s, run \"raftkvctl member remove %s\" on another "
                    "node.",
                    task->name, task->name);
    return r;
}

/* ---- the command ---- */

static int is_node_directory(const struct dirent *entry) {
    _cleanup_free_ char *directory = xasprintf(CONFIG_DIRECTORY "/%s", entry->d_name);

    return member_name_valid(entry->d_name) && is_from_setup(directory);
}

static int refuse_several(struct task *task, const char *first, const char *second) {
    return failure_set(&task->failure, ERROR_INVALID_ARGUMENT,
                       "This machine has several nodes, such as %s and %s. Choose one with "
                       "--name=.",
                       first, second);
}

/* The file has not been written yet, or was lost. */
static int choose_node_without_file(struct task *task) {
    struct dirent **entries = NULL;
    int count = scandir(CONFIG_DIRECTORY, &entries, is_node_directory, alphasort), r = 0;

    if (count > 1)
        r = refuse_several(task, entries[0]->d_name, entries[1]->d_name);
    else
        task->name = count == 1 ? xstrdup(entries[0]->d_name) : local_node_without_file();
    for (int i = 0; i < count; i++)
        free(entries[i]);
    free(entries);
    return r;
}

/* Leaves the name NULL if the command is about a user. */
static int choose_node(struct task *task) {
    _cleanup_free_ struct local_node *nodes = NULL;
    size_t count;

    if (task->arguments->name) {
        task->name = xstrdup(task->arguments->name);
        return 0;
    }
    if (task->arguments->directory || access(CONFIG_DIRECTORY, W_OK) < 0)
        return 0;
    count = local_nodes_list(&nodes);
    if (count > 1)
        return refuse_several(task, nodes[0].name, nodes[1].name);
    if (count == 0)
        return choose_node_without_file(task);
    task->name = xstrdup(nodes[0].name);
    return 0;
}

int run_leave(struct invocation *invocation, const struct arguments *arguments) {
    const struct identity user = {.kind = CERTIFICATE_USER};
    _cleanup_free_ char *own_directory = NULL;
    struct plan plan = {0};
    struct task task;
    int r;

    if (task_require_terminal(invocation, "leave") != 0)
        return EXIT_STATUS_USAGE;
    task_init(&task, invocation);
    task.undoes = true;
    r = choose_node(&task);
    if (r != 0)
        return task_end(&task, r);
    /* A node needs none, and the account may have no home directory. */
    r = certificate_directory(arguments, &user, &own_directory, &task.failure);
    plan.own_directory = own_directory;
    if (task.name)
        r = leave_as_node(&task, &plan);
    else if (r == 0)
        r = leave_as_user(&task, own_directory);
    new_node_deinit(&plan.node);
    return task_end(&task, r);
}

void leave_advise(struct invocation *invocation, const char *member) {
    _cleanup_free_ char *directory = tls_directory_of_user(&invocation->route->login.tls);
    _cleanup_(certificate_free) X509 *own = NULL;
    struct failure ignored;

    if (!authority_is_shared(authority_directory(invocation->arguments)) &&
        (!directory || certificate_load(directory, &own, &ignored) != 0 ||
         !certificate_terms(own, 0).renewable))
        return;
    notice("hint: The machine of %s still has the data, and with the CA's key or the "
           "certificate of " ADMINISTRATOR " it can administer the cluster.\n"
           "raftkvctl: hint: Run \"raftkvctl leave\" there. If it was stolen, replace the CA.",
           member);
}
