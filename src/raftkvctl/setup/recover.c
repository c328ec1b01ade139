/*
 * recover: makes this machine's node the only member of a new cluster, after the loss of a
 * majority.
 *
 * 1. Queries all members, asks the operator for confirmation, and queries the members again.
 * 2. Saves the old cluster's id and members in the marker, for use if the command is repeated.
 * 3. Stops the node, copies its data aside, and runs "raftkvd --recover".
 * 4. Starts the node, and invites the other members.
 *
 * Without a majority, two survivors cannot agree on which of them recovers. So the command stops
 * its own node, and then queries the other members again. If two recoveries run at once, at least
 * one of them then sees that the other's node has stopped. To notice a recovery that begins later,
 * the command also queries the members before and after it starts its node.
 *
 * Without systemd, the operator starts the node by hand, and the check after the start can only
 * report that there are two clusters.
 */
#include <inttypes.h>

#include "backup/origin.h"
#include "base/address.h"
#include "cluster/saved_endpoints.h"
#include "base/store_text.h"
#include "base/text_join.h"
#include "raftkvctl/output/json.h"
#include "raftkvctl/setup/credentials.h"
#include "raftkvctl/setup/dependents.h"
#include "raftkvctl/setup/former.h"
#include "raftkvctl/setup/known_revocations.h"
#include "raftkvctl/setup/program.h"
#include "raftkvctl/setup/setup.h"
#include "raftkvctl/setup/survivors.h"
#include "raftkvctl/setup/units.h"

struct recovery {
    struct new_node node;
    const char *own_directory; /* may be NULL */
    struct survivors survivors;
};

static bool is_other(const struct recovery *recovery, size_t i) {
    return strcmp(recovery->survivors.members.list[i].name, recovery->node.task->name) != 0;
}

/* ---- the marker ---- */

static char *format_notes(const struct recovery *recovery) {
    const struct contacts *members = &recovery->survivors.members;
    char *notes = xasprintf("cluster=%" PRIu64 "\n", recovery->node.data.cluster_id);

    for (size_t i = 0; i < members->count; i++) {
        const struct contact *member = &members->list[i];
        _cleanup_free_ char *line = xasprintf("%s=%s %s\n", member->is_voter ? "voter" : "nonvoter",
                                              member->name, member->address);
        _cleanup_free_ char *seen = xasprintf("seen=%s\n", member->name);

        text_join(&notes, "", line);
        if (endpoint_list_has(recovery->survivors.seen, member->name))
            text_join(&notes, "", seen);
    }
    return notes;
}

static void parse_notes(struct recovery *recovery, const char *notes) {
    _cleanup_free_ char *copy = xstrdup(notes);

    (void)store_text_get_cluster_id(notes, &recovery->survivors.cluster_id);
    for (char *rest = copy, *line; (line = strsep(&rest, "\n"));) {
        const char *role = strsep(&line, "="), *name = strsep(&line, " ");

        if (line)
            contacts_add(&recovery->survivors.members, name, line, strcmp(role, "voter") == 0);
        else if (name && strcmp(role, "seen") == 0 && member_name_valid(name))
            endpoint_list_add(&recovery->survivors.seen, name);
    }
}

/* ---- the decision ---- */

static int decide_again(struct recovery *recovery) {
    survivors_find(&recovery->survivors, &recovery->node);
    return new_node_decide(&recovery->node, 0);
}

static void examine(struct recovery *recovery) {
    struct survivors *survivors = &recovery->survivors;
    struct new_node *node = &recovery->node;
    struct survey *survey = &node->survey;

    *survivors = (struct survivors){.cluster_id = node->data.cluster_id, .settles = true};
    if (survey->data == DATA_NONE)
        return;
    if (survey->unfinished == SETUP_RECOVER)
        parse_notes(recovery, node->marker.notes);
    if (survivors->members.count <= 1)
        survivors_add_saved(&survivors->peers, node, recovery->own_directory);
    survey->data_is_new = node->data.cluster_id != survivors->cluster_id;
    survey->lacks_room = !former_copy_fits(node);
    survivors_find(survivors, node);
    /* Start a stopped node, because only a running node can report its log and its members. */
    if (!survey->answers && !survey->data_is_new && units_are_available() &&
        new_node_start(node) == 0)
        survivors_find(survivors, node);
    free(TAKE(node->task->awaits));
}

static void show_origin(const struct survivors *survivors) {
    const struct origin origin = {survivors->cluster_id, survivors->last_write, ORIGIN_LAST_WRITE};
    _cleanup_free_ char *sentence = origin_describe(origin);

    notice("%s", sentence);
    origin_mark_shown(origin);
}

static void describe(const struct recovery *recovery) {
    const struct survivors *survivors = &recovery->survivors;

    fprintf(stderr,
            "%s will be restarted as the only member of a new cluster. Writes that have\n"
            "not reached it are lost. %s\n",
            recovery->node.task->name,
            recovery->node.plan.steps & STEP_COPY_DATA ? "A copy of its data is kept."
                                                       : "No copy of its data is kept.");
    for (size_t i = 0; i < survivors->members.count; i++)
        if (is_other(recovery, i))
            fprintf(stderr, "  %s %s\n", survivors->members.list[i].name,
                    survivors->states[i] != SURVIVOR_LOST ? "is running, and has to join again"
                                                          : "is lost");
    fputs("The lost machines must stay off, or they may serve the old data again.\n", stderr);
}

static int confirm(struct recovery *recovery) {
    struct task *task = recovery->node.task;

    show_origin(&recovery->survivors);
    if (task->arguments->yes) {
        warning(STAY_OFF);
        return 0;
    }
    describe(recovery);
    /* Examine the cluster again after the confirmation, because members may have returned
     * meanwhile. */
    return task_ask(task) ?: decide_again(recovery);
}

static int stop_node(struct recovery *recovery) {
    struct new_node *node = &recovery->node;
    struct marker *marker = &node->marker;
    struct task *task = node->task;
    int r;

    free(marker->notes);
    marker->notes = format_notes(recovery);
    r = marker->key ? marker_save(task, marker) : marker_create(task, marker, CERTIFICATE_NODE);
    if (r == 0)
        r = former_stop_node(node);
    node->survey.unfinished = SETUP_RECOVER;
    if (r != 0 || !recovery->survivors.seen || !node->survey.answers)
        return r;
    survivors_find(&recovery->survivors, node);
    /* If the recovery is refused now, start the node again. Its data is still unchanged. */
    if (task_refuse(task, plan_make(SETUP_RECOVER, &node->survey).hazards) != 0 &&
        new_node_start(node) != 0)
        warning("%s", task->failure.message);
    return new_node_decide(node, 0);
}

/* The node's CRL may be ahead of its data, if that is damaged or from a disk image. A recovery must
 * also work without a usable CA, or with a full /etc. */
static void keep_revocations(struct new_node *node) {
    _cleanup_(authority_deinit) struct authority authority = {0};
    _cleanup_(buffer_deinit) struct buffer revoked = BUFFER_NULL;
    struct failure ignored;

    if (node->survey.was_rehearsal ||
        authority_load(authority_directory(node->task->arguments), &authority, &ignored) != 0)
        return;
    known_revocations_collect(node, authority.certificate, NULL, &revoked);
    if (known_revocations_save(node->task, &revoked) != 0)
        warning("Revocations that the node's data lacks are lost: %s", node->task->failure.message);
}

static int prepare(struct recovery *recovery) {
    struct new_node *node = &recovery->node;
    int r = confirm(recovery) ?: stop_node(recovery);

    if (r != 0)
        return r;
    keep_revocations(node);
    return node->plan.steps & STEP_COPY_DATA ? former_copy_data(node) : 0;
}

/* ---- the new cluster ---- */

static int invite(struct recovery *recovery, char *name) {
    _cleanup_(response_free) Response *response = NULL;
    Raftkv__V1__CreateInvitationRequest body;
    struct task *task = recovery->node.task;
    int r;

    raftkv__v1__create_invitation_request__init(&body);
    body.kind = RAFTKV__V1__INVITATION_KIND__INVITATION_KIND_NODE;
    body.name = name;
    r = new_node_call(&recovery->node, recovery->own_directory,
                      REQUEST_OF(CREATE_INVITATION, create_invitation, &body), &response);
    if (r != 0)
        return r;
    json_add_string(task->tokens, name, response->create_invitation->token);
    task_report(task, "For %s: raftkvctl join %s", name, response->create_invitation->token);
    return 0;
}

static void invite_others(struct recovery *recovery) {
    struct contacts *members = &recovery->survivors.members;
    struct task *task = recovery->node.task;

    if (!recovery->node.options.renews_certificate) {
        task_report(task, "The lost machines must stay off. To add one, move its data directory "
                          "away, start its node, and run \"raftkvctl member add\".");
        notice("hint: The whole command is \"raftkvctl member add NAME ADDRESS\", with the address "
               "of the node's peer port.");
        return;
    }
    task_report(task, "The lost machines must stay off. If they return, start one at a time, and "
                      "let it join before you start the next.");
    task->tokens = json_object_new_object();
    for (size_t i = 0; i < members->count; i++)
        if (is_other(recovery, i) && invite(recovery, members->list[i].name) != 0)
            shortfall("Cannot invite %s: %s", members->list[i].name, task->failure.message);
}

/* Returns the --replaces= option for raftkvd (malloc'd). Returns NULL if no member is known.
 * Without the option, raftkvd itself asks the members that are listed in the data. */
static char *format_replaces_option(const struct recovery *recovery) {
    struct cluster_ids replaced = recovery->node.data.replaces;

    if (!(recovery->node.plan.steps & STEP_REPLACE_CLUSTER))
        return xstrdup("--replaces=none");
    if (recovery->survivors.members.count == 0 && !recovery->survivors.peers)
        return NULL;
    cluster_ids_add(&replaced, recovery->survivors.cluster_id);
    return xasprintf("--replaces=%s", cluster_ids_format(&replaced).text);
}

static int rewrite_data(struct recovery *recovery) {
    struct new_node *node = &recovery->node;
    struct task *task = node->task;
    _cleanup_free_ char *daemon = NULL, *replaces = NULL;
    int r = program_find_daemon(task, &daemon);

    if (r == 0 && (node->plan.steps & STEP_STOP))
        r = prepare(recovery);
    if (r != 0)
        return r;
    replaces = format_replaces_option(recovery);
    r = program_run(
        task, (const char *[]){daemon, "--recover", "--yes", task->name, replaces, NULL}, NULL);
    if (r != 0)
        notice("hint: If the data is damaged, use another survivor or a backup. Or " SALVAGE("%s"),
               task->name);
    node->survey.data_is_new = true;
    return r ?: new_node_examine_data(node) ?: decide_again(recovery);
}

static int start_node(struct recovery *recovery) {
    struct new_node *node = &recovery->node;
    int r = new_node_start(node);

    if (r != 0 || node->task->awaits)
        return r;
    if (decide_again(recovery) != 0 && former_stop_node(node) != 0)
        warning("%s", node->task->failure.message);
    return task_refuse(node->task, node->plan.hazards);
}

/* Whether the endpoints in the caller's client.conf lack this node. The file may have been written
 * before this machine became a member. */
static bool caller_lacks_address(const struct recovery *recovery) {
    const char *directory = recovery->own_directory;
    _cleanup_free_ char *endpoints = directory ? saved_endpoints_find(directory) : NULL;

    return endpoints && !endpoint_list_has(endpoints, recovery->node.options.client_address);
}

static void take_units_along(struct recovery *recovery) {
    struct task *task = recovery->node.task;
    const char *directory = recovery->own_directory;
    bool is_of_cluster = directory && credentials_examine(task, directory) != OWN_FOREIGN;

    dependents_find(task, is_of_cluster ? directory : NULL, !recovery->node.survey.was_rehearsal);
    dependents_restart(task);
}

static int recover(struct recovery *recovery) {
    struct new_node *node = &recovery->node;
    struct task *task = node->task;
    int r;

    if (node->survey.was_rehearsal)
        recovery->own_directory = node->rehearsal;
    examine(recovery);
    r = new_node_decide(node, 0);
    if (r == 0 && (node->plan.steps & STEP_WRITE_DATA))
        r = rewrite_data(recovery);
    if (r == 0)
        former_refuse_clusters(node, &node->data.replaces, recovery->own_directory);
    if (r == 0 && caller_lacks_address(recovery))
        r = former_forget_members(node, recovery->own_directory, node->options.client_address);
    if (r == 0 && (node->plan.steps & STEP_START))
        r = start_node(recovery);
    /* If the cluster has a leader again, abandon the recovery by removing its marker. */
    if ((task->refused & HAZARD(LEADER)) && node->marker.key)
        (void)marker_remove(task, &node->marker, CERTIFICATE_NODE);
    if (r != 0 || task->awaits)
        return r;
    task_report(task, "%s is the only member of the new cluster %016" PRIx64 ".", task->name,
                node->data.cluster_id);
    take_units_along(recovery);
    invite_others(recovery);
    return marker_remove(task, &node->marker, CERTIFICATE_NODE);
}

int run_recover(struct invocation *invocation, const struct arguments *arguments) {
    _cleanup_free_ char *own_directory = NULL;
    struct recovery recovery = {0};
    struct task task;
    int r;

    if (task_require_terminal(invocation, "recover") != 0)
        return EXIT_STATUS_USAGE;
    task_init(&task, invocation, SETUP_RECOVER);
    (void)certificate_directory(arguments, &(struct subject){.kind = CERTIFICATE_USER},
                                &own_directory, NULL);
    recovery.own_directory = own_directory;
    r = new_node_open_local(&recovery.node, &task) ?: recover(&recovery);
    survivors_deinit(&recovery.survivors);
    new_node_deinit(&recovery.node);
    return task_end(&task, r);
}
