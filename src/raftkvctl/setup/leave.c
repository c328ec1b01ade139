/*
 * leave: undoes init or join on this machine. It examines the machine and asks for confirmation
 * before it changes anything. The node then leaves the cluster and stops. The marker is created
 * before the first file is deleted and removed after the last, so the command can be repeated.
 */
#include <errno.h>
#include <unistd.h>

#include "base/address.h"
#include "base/cleanup.h"
#include "cluster/saved_endpoints.h"
#include "config/local_nodes.h"
#include "config/parser.h"
#include "raftkvctl/certificates/new_authority.h"
#include "raftkvctl/certificates/renewal.h"
#include "raftkvctl/setup/credentials.h"
#include "raftkvctl/setup/dependents.h"
#include "raftkvctl/setup/former.h"
#include "raftkvctl/setup/new_node.h"
#include "raftkvctl/setup/old_certificate.h"
#include "raftkvctl/setup/origin.h"
#include "raftkvctl/setup/rehearsal.h"
#include "raftkvctl/setup/removal.h"
#include "raftkvctl/setup/scheduled_backups.h"
#include "raftkvctl/setup/setup.h"
#include "raftkvctl/setup/survivors.h"
#include "raftkvctl/setup/units.h"
#include "tls/user.h"

/* How long a node may take to record a removal whose response was lost. */
enum { NOTICE_MS = 2000, POLL_INTERVAL_US = 50 * 1000 };

struct leaving {
    struct new_node node;
    const char *own_directory; /* may be NULL */
    char *members;             /* client addresses; may be NULL */
    bool removal_failed;
    bool cluster_lives_on; /* it is known to go on without this machine, and so has the data */
};

/* ---- a user ---- */

static void give_up_certificate(const char *directory, const char *members) {
    _cleanup_(old_certificate_close) struct old_certificate old;

    old_certificate_open(&old, directory, members);
    old_certificate_revoke(&old, true);
}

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
    if (r == 0 && (!task->arguments->directory || task->arguments->cluster))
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
    if (r != 0)
        return r;
    dependents_find(task, directory, false);
    if (!task->arguments->yes) {
        fprintf(
            stderr,
            "This deletes the key and certificate in %s. If the certificate was issued to this "
            "host, it is revoked, and its copies stop working. The user stays in the cluster.\n",
            directory);
        dependents_describe(task);
        old_certificate_warn_of_clones(directory);
    }
    r = task_ask(task) ?: dependents_disable(task);
    if (r != 0)
        return r;
    give_up_certificate(directory, NULL);
    return forget_user(task, directory);
}

/* ---- the membership ---- */

static bool was_removed(struct new_node *node) {
    return new_node_examine_data(node) == 0 && node->survey.data == DATA_OF_REMOVED;
}

/* Whether a node with another name answers in place of the leaving one. On a cloned machine, the
 * clone's own node has the same loopback port as the node whose files were copied. */
static bool another_node_answers(struct leaving *leaving) {
    Raftkv__V1__StatusRequest body = RAFTKV__V1__STATUS_REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    struct new_node *node = &leaving->node;
    int r =
        new_node_call(node, leaving->own_directory, REQUEST_OF(STATUS, status, &body), &response);

    return r == 0 && response->status->self &&
           strcmp(response->status->self->name, node->task->name) != 0;
}

static void ask_node(struct leaving *leaving) {
    Raftkv__V1__MembersRequest body = RAFTKV__V1__MEMBERS_REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    struct new_node *node = &leaving->node;
    bool is_listed = false, has_other_voter = false;

    /* Without NAME.conf, the node's address is unknown, so it can be reached only over D-Bus. */
    if (!node->survey.has_file && !new_node_is_on_bus(node))
        return;
    body.stale = true;
    if (new_node_call(node, leaving->own_directory, REQUEST_OF(MEMBERS, members, &body),
                      &response) != 0) {
        /* Read the identity again: the node may just have stopped because it was removed. */
        (void)new_node_examine_data(node);
        return;
    }
    if (another_node_answers(leaving))
        return;
    for (size_t i = 0; i < response->members->n_members; i++) {
        const Raftkv__V1__Member *member = response->members->members[i];

        if (strcmp(member->name, node->task->name) == 0)
            is_listed = true;
        else if (member->role == RAFTKV__V1__ROLE__ROLE_VOTER && !member->reserved)
            has_other_voter = true;
        if (address_valid(member->client_address))
            endpoint_list_add(&leaving->members, member->client_address);
    }
    node->survey.answers = true;
    if (is_listed && !has_other_voter)
        node->survey.cluster = CLUSTER_ALONE;
}

/* Asks the node at `contact` whether it has the CA's key. Also adds the members that the contacted
 * node knows to leaving->members. */
static enum evidence ask_for_key(struct leaving *leaving, struct contact *contact) {
    Raftkv__V1__RotateAuthorityRequest body = RAFTKV__V1__ROTATE_AUTHORITY_REQUEST__INIT;
    struct new_node *node = &leaving->node;
    _cleanup_(response_free) Response *status =
                                          contact_status(node, contact, !node->survey.answers),
                                      *response = NULL;
    struct failure ignored;
    int r;

    if (!status || !status->status->self ||
        strcmp(status->status->self->name, node->task->name) == 0)
        return EVIDENCE_MISSING;
    for (size_t i = 0; i < status->status->n_members; i++)
        if (address_valid(status->status->members[i]->client_address))
            endpoint_list_merge(&leaving->members, status->status->members[i]->client_address);
    r = contact_call(node, NULL, contact, REQUEST_OF(ROTATE_AUTHORITY, rotate_authority, &body),
                     &response, &ignored);
    if (r != 0)
        return EVIDENCE_MISSING;
    return response->rotate_authority->authority.len > 0 ? EVIDENCE_FOR : EVIDENCE_AGAINST;
}

static enum evidence find_key_copy(struct leaving *leaving) {
    enum evidence result = EVIDENCE_MISSING;

    /* Iterate by offset, because ask_for_key() extends the list. */
    for (size_t done = 0; leaving->members && result != EVIDENCE_FOR;) {
        const char *rest = leaving->members + done;
        struct contact contact = {0};
        enum evidence answer;

        if (!address_list_next(&rest, contact.address))
            break;
        done = (size_t)(rest - leaving->members);
        answer = ask_for_key(leaving, &contact);
        if (answer != EVIDENCE_MISSING)
            result = answer;
    }
    return result;
}

static int leave_cluster(struct leaving *leaving) {
    _cleanup_(string_list_deinit) struct string_list paused = {0};
    Raftkv__V1__RemoveServerRequest body;
    struct task *task = leaving->node.task;
    uint64_t deadline;
    int r;

    raftkv__v1__remove_server_request__init(&body);
    body.name = task->name;
    dependents_pause(task, &paused);
    r = new_node_call(&leaving->node, leaving->own_directory,
                      REQUEST_OF(REMOVE_SERVER, remove_server, &body), NULL);
    /* The node stops when it learns of its removal, which may be before it has responded. */
    deadline = transport_now() + NOTICE_MS;
    while (r != 0 && !was_removed(&leaving->node) && transport_left(deadline) > 0)
        usleep(POLL_INTERVAL_US);
    if (r == 0 || was_removed(&leaving->node)) {
        task_report(task, "Removed %s from its cluster.", task->name);
        return 0;
    }
    if (!task->arguments->force) {
        dependents_resume(&paused);
        notice("hint: If the cluster works without %s, run \"raftkvctl member remove %s\" on "
               "another node. Once it is removed, use --force here to delete its data." ONLY_FORCE,
               task->name, task->name);
        return r;
    }
    shortfall("%s", task->failure.message);
    leaving->removal_failed = true;
    leaving->cluster_lives_on = false;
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

        /* Ignore a rehearsal, which only borrows a member's files. Ending the rehearsal would never
         * delete those files. */
        if (nodes[i].is_rehearsal && !node->survey.was_rehearsal)
            continue;
        if (strcmp(nodes[i].name, node->task->name) != 0 && trust_same_authority(other, directory))
            return false;
    }
    /* If the node has no TLS files, compare with the machine's CA, which an unfinished init or join
     * has written first. */
    if (count == 0 && node->survey.unfinished != SETUP_LEAVE &&
        !credentials_exist(node->marker.directory))
        return trust_same_authority(authority_directory(node->task->arguments), directory);
    return trust_same_authority(node->marker.directory, directory);
}

static const char *describe_membership(const struct plan *plan) {
    if (plan->steps & STEP_REMOVE_MEMBER)
        return "will be removed from its cluster. This also stops it";
    if (plan->hazards & HAZARD(REHEARSAL))
        return "is a rehearsal. This stops it";
    if (plan->hazards & HAZARD(ONLY_VOTER))
        return "is the only voter, so ALL KEYS WILL BE LOST. This stops it";
    if (plan->hazards & HAZARDS_STILL_LISTED)
        return "may still be a member, or even the only one. This stops it";
    return "is not in a cluster. This stops it";
}

static bool gives_up_certificate(const struct leaving *leaving) {
    return (leaving->node.plan.steps & STEP_DELETE_CERTIFICATE) && leaving->members &&
           leaving->node.survey.cluster != CLUSTER_ALONE;
}

static void describe(const struct leaving *leaving) {
    const struct new_node *node = &leaving->node;
    _cleanup_free_ char *backups = scheduled_backups_find_own(node);

    fprintf(stderr,
            "%s %s, disables its units, and deletes:\n  its data in %s\n  %s\n"
            "  its key and certificate in %s\n",
            node->task->name, describe_membership(&node->plan), node->options.data_directory,
            node->file, node->marker.directory);
    if (backups && leaving->cluster_lives_on)
        fprintf(stderr, "  its scheduled backups in %s\n", backups);
    if (node->plan.steps & STEP_DELETE_AUTHORITY)
        fprintf(stderr, "  the CA in %s%s\n", authority_directory(node->task->arguments),
                node->survey.was_rehearsal
                    ? ""
                    : "; invitations and renewals need a copy on another node");
    if (node->plan.steps & STEP_DELETE_CERTIFICATE)
        fprintf(stderr, "  your key and certificate in %s\n", leaving->own_directory);
    dependents_describe(node->task);
    if (gives_up_certificate(leaving))
        old_certificate_warn_of_clones(leaving->own_directory);
}

static int stop_units(struct task *task) {
    _cleanup_free_ char *archive = xasprintf("raftkv-archive@%s.service", task->name);
    _cleanup_free_ char *timer = xasprintf("raftkv-backup@%s.timer", task->name);
    _cleanup_free_ char *backup = xasprintf("raftkv-backup@%s.service", task->name);
    _cleanup_free_ char *node = xasprintf("raftkv@%s.service", task->name);
    int r = dependents_disable(task) ?: remove_unit(task, archive) ?: remove_unit(task, timer);

    /* Whether a backup happens to be running is not worth a step of the report. */
    if (r == 0)
        r = unit_disable_and_stop(backup, &task->failure);
    return r != 0 && r != ERROR_NOT_FOUND ? r : remove_unit(task, node);
}

/* Deletes the files of the leaving node. The node's ca.crt is deleted after the files in other
 * directories, because it is needed to tell which of those belong to the node's cluster. */
static int delete_files(struct leaving *leaving) {
    struct new_node *node = &leaving->node;
    struct task *task = node->task;
    const char *authority = authority_directory(task->arguments);
    _cleanup_free_ char *copy = NULL;
    _cleanup_close_ int lock = -1;
    int r =
        lock_data(task, node->options.data_directory, node->survey.cluster != CLUSTER_ALONE, &lock);

    /* Copy the CA's files before creating the marker. Once the marker exists, a repeated leave no
     * longer checks whether another member has the CA's key, and so would skip this copy. */
    if (r == 0 && (node->plan.steps & STEP_COPY_AUTHORITY) && !task->arguments->force)
        r = former_copy_credentials(task, authority, &copy);
    /* This is a notice and not a reported step, because scripts may rely on the list of steps. */
    if (copy)
        notice("Copied the old keys and certificates to %s.", copy);
    /* This precedes the marker too, because a repeated leave cannot tell how the cluster is. */
    if (r == 0)
        r = scheduled_backups_end(node, leaving->cluster_lives_on);
    if (r == 0)
        r = marker_create(task, &node->marker, CERTIFICATE_NODE);
    if (r == 0)
        r = remove_data(node);
    if (r == 0 && gives_up_certificate(leaving))
        give_up_certificate(leaving->own_directory, leaving->members);
    if (r == 0 && (node->plan.steps & STEP_DELETE_CERTIFICATE))
        r = forget_user(task, leaving->own_directory);
    if (r == 0 && (node->plan.steps & STEP_DELETE_AUTHORITY))
        r = remove_credentials(task, authority, "the CA");
    if (r == 0 && (node->plan.steps & STEP_DELETE_AUTHORITY))
        rmdir(authority);
    if (r == 0)
        r = remove_credentials(task, node->marker.directory, "the node's key and certificate");
    if (r == 0)
        r = remove_file(task, node->file) ?: origin_remove(node);
    if (r == 0)
        r = rehearsal_end(node);
    return r != 0 ? r : marker_remove(task, &node->marker, CERTIFICATE_NODE);
}

/* ---- a node ---- */

static int decide(struct leaving *leaving) {
    struct new_node *node = &leaving->node;
    const char *authority = authority_directory(node->task->arguments);
    struct survey *survey = &node->survey;
    _cleanup_free_ char *last_copies = list_last_copies(node->options.data_directory);

    survey->has_former_data = last_copies;
    hazard_set_subject(node->task, HAZARD_FORMER_DATA, "%s", last_copies ?: "");
    survey->owns_authority = is_only_for(node, authority);
    /* First update root's certificate to the current CA. If root's files still had a CA that has
     * been replaced, they would look like those of another cluster. */
    if (leaving->own_directory && !survey->was_rehearsal)
        new_authority_take_local(leaving->own_directory);
    survey->owns_certificate = leaving->own_directory && is_only_for(node, leaving->own_directory);
    if (survey->was_rehearsal) {
        leaving->own_directory = node->rehearsal;
        survey->owns_authority &= rehearsal_has_created_authority(node);
        survey->owns_certificate = false;
        dependents_find(node->task, node->rehearsal, false);
    } else {
        dependents_find(node->task, survey->owns_certificate ? leaving->own_directory : NULL,
                        !dependents_have_other_node(node->task) || survey->owns_authority);
    }
    if (survey->origin != NODE_FROM_SETUP || survey->unfinished == SETUP_LEAVE)
        return new_node_decide(node, 0);
    if (survey->data == DATA_OF_MEMBER)
        ask_node(leaving);
    survivors_add_saved(&leaving->members, node, leaving->own_directory);
    if (survey->owns_authority && certificate_file_refuse(authority, FILE_AUTHORITY_KEY, NULL) != 0)
        survey->key_copy = find_key_copy(leaving);
    return new_node_decide(node, 0);
}

/* Checks again that another member has the CA's key. That member may have left the cluster at the
 * same time as this one. */
static int check_key_again(struct leaving *leaving) {
    struct survey survey = leaving->node.survey;
    struct plan plan;

    if (survey.key_copy != EVIDENCE_FOR)
        return 0;
    survey.key_copy = find_key_copy(leaving);
    survey.data = DATA_OF_REMOVED;
    plan = plan_make(SETUP_LEAVE, &survey);
    leaving->node.plan.steps = plan.steps;
    return task_check(leaving->node.task, plan.hazards);
}

/* A cluster that was restored at the same addresses does not count, because its data may be older.
 */
static bool own_cluster_answers(const struct leaving *leaving) {
    const char *rest = leaving->members;
    struct contact contact = {0};

    for (; rest && address_list_next(&rest, contact.address); contact = (struct contact){0}) {
        _cleanup_(response_free) Response *status = contact_status(&leaving->node, &contact, false);

        if (status && status->status->self &&
            status->status->self->cluster_id == leaving->node.data.cluster_id)
            return true;
    }
    return false;
}

/* Call this before the removal, which changes the plan. */
static bool expects_cluster_to_live_on(const struct leaving *leaving) {
    const struct new_node *node = &leaving->node;

    if (node->plan.steps & STEP_REMOVE_MEMBER)
        return true;
    return node->survey.data == DATA_OF_REMOVED && node->survey.unfinished != SETUP_LEAVE &&
           node->survey.key_copy != EVIDENCE_MISSING && own_cluster_answers(leaving);
}

static int leave_as_node(struct task *task, struct leaving *leaving) {
    int r = task_lock(task, CONFIG_DIRECTORY, CERTIFICATE_NODE);

    if (r == 0)
        r = new_node_open(&leaving->node, task);
    if (r == 0)
        r = decide(leaving);
    leaving->cluster_lives_on = r == 0 && expects_cluster_to_live_on(leaving);
    if (r == 0 && !task->arguments->yes)
        describe(leaving);
    if (r == 0)
        r = task_ask(task);
    if (r == 0 && (leaving->node.plan.steps & STEP_REMOVE_MEMBER))
        r = leave_cluster(leaving);
    if (r == 0)
        r = stop_units(task) ?: check_key_again(leaving);
    if (r == 0)
        r = delete_files(leaving);
    if (r == 0 && (leaving->removal_failed || (leaving->node.plan.hazards & HAZARDS_STILL_LISTED)))
        task_report(task,
                    "If the cluster still lists %s, run \"raftkvctl member remove %s\" on another "
                    "node. Skip that if this machine is a clone or a copy, or if a replacement has "
                    "the same name, because it would remove the other machine.",
                    task->name, task->name);
    return r;
}

/* ---- the command ---- */

static bool is_about_user(const struct arguments *arguments) {
    return !arguments->name && (arguments->directory || access(CONFIG_DIRECTORY, W_OK) < 0);
}

int run_leave(struct invocation *invocation, const struct arguments *arguments) {
    const struct subject user = {.kind = CERTIFICATE_USER};
    _cleanup_free_ char *own_directory = NULL;
    struct leaving leaving = {0};
    struct task task;
    int r;

    if (task_require_terminal(invocation, "leave") != 0)
        return EXIT_STATUS_USAGE;
    task_init(&task, invocation, SETUP_LEAVE);
    r = is_about_user(arguments) ? 0 : new_node_choose(&task);
    if (r != 0)
        return task_end(&task, r);
    /* Ignore an error here if a node is leaving. The node can leave without the user's TLS
     * directory, and the account may have no home directory. */
    r = certificate_directory(arguments, &user, &own_directory, &task.failure);
    leaving.own_directory = own_directory;
    if (task.name)
        r = leave_as_node(&task, &leaving);
    else if (r == 0)
        r = leave_as_user(&task, own_directory);
    free(leaving.members);
    new_node_deinit(&leaving.node);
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
    notice("hint: The machine of %s still has the data and the CA's key.\n"
           "raftkvctl: hint: Run \"raftkvctl leave\" there. If you cannot, take that key's power "
           "away with \"raftkvctl certificate rotate\".",
           member);
}
