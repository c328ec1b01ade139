/*
 * recover: makes this machine's node the only member of a new cluster, after the loss of a
 * majority.
 *
 * 1. Asks all members, then the operator, and then the members again.
 * 2. Writes the old cluster's id and members to the marker, which a repeated command goes by.
 * 3. Stops the node, copies its data aside, and runs "raftkvd --recover".
 * 4. Starts the node, and invites the other members.
 */
#include <inttypes.h>
#include <unistd.h>

#include "base/store_text.h"
#include "client/output/json.h"
#include "client/setup/former.h"
#include "client/setup/program.h"
#include "client/setup/setup.h"
#include "client/setup/survivors.h"
#include "client/setup/units.h"

#define SALVAGE                                                                                 \
    "run \"raftkvd --salvage=FILE %s\" on its machine, and restore that file with \"raftkvctl " \
    "init --restore=FILE\""

enum { POLL_INTERVAL_US = 200 * 1000 };

struct recovery {
    struct new_node node;
    const char *own_directory; /* may be NULL */
    uint64_t old_cluster_id;
    struct survivors survivors;
    bool copies;
};

static bool is_other(const struct recovery *recovery, size_t i) {
    return strcmp(recovery->survivors.members.list[i].name, recovery->node.task->name) != 0;
}

/* ---- the marker ---- */

static char *format_notes(const struct recovery *recovery) {
    const struct contacts *members = &recovery->survivors.members;
    char *notes = xasprintf("cluster=%" PRIu64 "\n", recovery->old_cluster_id);

    for (size_t i = 0; i < members->count; i++) {
        const struct contact *member = &members->list[i];
        _cleanup_free_ char *line = xasprintf("%s=%s %s\n", member->is_voter ? "voter" : "nonvoter",
                                              member->name, member->address);

        word_list_add(&notes, "", line);
    }
    return notes;
}

static void parse_notes(struct recovery *recovery, const char *notes) {
    _cleanup_free_ char *copy = xstrdup(notes);

    (void)store_text_get_cluster_id(notes, &recovery->old_cluster_id);
    for (char *rest = copy, *line; (line = strsep(&rest, "\n"));) {
        const char *role = strsep(&line, "="), *name = strsep(&line, " ");

        if (line)
            contacts_add(&recovery->survivors.members, name, line, strcmp(role, "voter") == 0);
    }
}

/* ---- the decision ---- */

/* Only the running node knows the members. A leader that was just lost is remembered for a while.
 * Returns whether the node answers. */
static bool survey(struct recovery *recovery) {
    struct survivors *survivors = &recovery->survivors;
    struct new_node *node = &recovery->node;
    bool answers = survivors_find(survivors, node);
    uint64_t deadline;

    if (!answers && units_are_available() && new_node_start(node) == 0)
        answers = survivors_find(survivors, node);
    free(TAKE(node->task->awaits));
    deadline = task_deadline(node->task);
    while (survivors->leader[0] && !survivors->has_majority && survivors->members.count > 1 &&
           transport_left(deadline) > 0) {
        usleep(POLL_INTERVAL_US);
        answers = survivors_find(survivors, node);
    }
    return answers;
}

static int check_survivors(struct recovery *recovery) {
    const struct survivors *survivors = &recovery->survivors;
    struct task *task = recovery->node.task;
    bool answers = survey(recovery);

    /* The cluster has come back since an interrupted attempt. */
    if (survivors->leader[0] && recovery->node.marker.is_resumed)
        marker_remove(task, &recovery->node.marker, CERTIFICATE_NODE);
    if (survivors->leader[0])
        return failure_set(
            &task->failure, ERROR_ALREADY_EXISTS,
            "The cluster has the leader %s, and needs no recovery. To replace a lost "
            "machine, use \"raftkvctl member remove\" and \"raftkvctl invite\".",
            survivors->leader);
    if (task->arguments->force)
        return 0;
    if (!answers && !recovery->node.marker.is_resumed)
        return failure_set(&task->failure, ERROR_UNAVAILABLE,
                           "%s does not answer, so it is not known whether its cluster has a "
                           "leader. Start the node, or use --force.",
                           task->name);
    if (survivors->is_outsider)
        return failure_set(&task->failure, ERROR_UNAVAILABLE,
                           "%s was removed or cannot take part in its cluster, so it is not known "
                           "whether that has a leader. Run \"raftkvctl status\" on another member. "
                           "If no other is left, use --force.",
                           task->name);
    if (survivors->in_another[0])
        return failure_set(
            &task->failure, ERROR_ALREADY_EXISTS,
            "%s now belongs to another cluster. If it was recovered, run \"raftkvctl "
            "invite %s\" there, and join it. Otherwise use --force.",
            survivors->in_another, task->name);
    if (survivors->has_majority)
        return failure_set(&task->failure, ERROR_ALREADY_EXISTS,
                           "A majority of the voters is running. See \"raftkvctl status\" for why "
                           "they have no leader, or use --force.");
    if (survivors->newest[0])
        return failure_set(&task->failure, ERROR_COMPARE_FAILED,
                           "%s has newer data than %s. Run this command there, or use --force to "
                           "give up those writes.",
                           survivors->newest, task->name);
    if (survivors->newest_damaged[0])
        return failure_set(
            &task->failure, ERROR_COMPARE_FAILED,
            "%s may have newer writes than %s, but its data is damaged. To keep them, "
            "stop that node, " SALVAGE ". To give them up, use --force.",
            survivors->newest_damaged, task->name, survivors->newest_damaged);
    if (survivors->is_damaged)
        return failure_set(&task->failure, ERROR_COMPARE_FAILED,
                           "The data of %s is damaged or incomplete; see \"raftkvctl status\". Use "
                           "another survivor, a backup, or --force. To keep what is readable, stop "
                           "the node, " SALVAGE ".",
                           task->name, task->name);
    if (!recovery->copies)
        return failure_set(&task->failure, ERROR_NO_SPACE,
                           "%.300s has no room for a copy of its data. Free some space, or use "
                           "--force to go on without one.",
                           recovery->node.options.data_directory);
    return 0;
}

static void describe(const struct recovery *recovery) {
    const struct survivors *survivors = &recovery->survivors;

    fprintf(stderr,
            "%s will be restarted as the only member of a new cluster. Writes that have\n"
            "not reached it are lost. %s\n",
            recovery->node.task->name,
            recovery->copies ? "A copy of its data is kept." : "No copy of its data is kept.");
    for (size_t i = 0; i < survivors->members.count; i++)
        if (is_other(recovery, i))
            fprintf(stderr, "  %s %s\n", survivors->members.list[i].name,
                    survivors->answers[i] ? "is running, and has to join again" : "is lost");
    fputs("The lost machines must stay off, or they may serve the old data again.\n", stderr);
}

/* --force may have been given for another reason. */
static void warn_of_newer(const char *survivor) {
    if (survivor[0])
        warning("%s may have newer writes, which --force gives up.", survivor);
}

static int confirm(struct recovery *recovery) {
    struct task *task = recovery->node.task;

    warn_of_newer(recovery->survivors.newest);
    warn_of_newer(recovery->survivors.newest_damaged);
    if (task->arguments->yes)
        return 0;
    describe(recovery);
    /* Members may return while the question is open. */
    return task_ask(task) ?: check_survivors(recovery);
}

static int prepare(struct recovery *recovery) {
    struct new_node *node = &recovery->node;
    int r;

    recovery->copies = former_copy_fits(node);
    r = check_survivors(recovery) ?: confirm(recovery);
    if (r != 0)
        return r;
    if (!node->marker.notes)
        node->marker.notes = format_notes(recovery);
    r = marker_create(node->task, &node->marker, CERTIFICATE_NODE);
    if (r == 0)
        r = former_stop_node(node);
    return r == 0 && recovery->copies ? former_copy_data(node) : r;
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
        return;
    }
    task_report(task, "The lost machines must stay off. If they return, start one at a time, and "
                      "let it join before you start the next.");
    task->tokens = json_object_new_object();
    for (size_t i = 0; i < members->count; i++)
        if (is_other(recovery, i) && invite(recovery, members->list[i].name) != 0)
            warning("Cannot invite %s: %s", members->list[i].name, task->failure.message);
}

static int rewrite_data(struct recovery *recovery) {
    struct new_node *node = &recovery->node;
    struct task *task = node->task;
    _cleanup_free_ char *daemon = NULL;
    int r = program_find_daemon(task, &daemon);

    if (r == 0 && node->cluster_id == recovery->old_cluster_id)
        r = prepare(recovery);
    if (r != 0)
        return r;
    r = program_run(task, (const char *[]){daemon, "--recover", "--yes", task->name, NULL}, NULL);
    if (r != 0)
        notice("hint: If the data is damaged, use another survivor or a backup. Or " SALVAGE ".",
               task->name);
    return r != 0 ? r : new_node_examine_data(node);
}

static int recover(struct recovery *recovery) {
    _cleanup_(response_free) Response *running = NULL;
    struct new_node *node = &recovery->node;
    struct contact self = contact_of_node(node);
    struct task *task = node->task;
    int r = 0;

    if (!node->has_data)
        return failure_set(&task->failure, ERROR_NOT_FOUND,
                           "%s has no data in %.200s. Use another survivor, or \"raftkvctl init "
                           "--restore=PATH\" with a backup.",
                           task->name, node->options.data_directory);
    recovery->old_cluster_id = node->cluster_id;
    if (node->marker.is_resumed)
        parse_notes(recovery, node->marker.notes);
    if (node->cluster_id == recovery->old_cluster_id || node->is_half_written)
        r = rewrite_data(recovery);
    else
        running = contact_status(node, &self, false);
    if (r == 0 && !running)
        r = new_node_start(node);
    if (r != 0 || task->awaits)
        return r;
    task_report(task, "%s is the only member of the new cluster %016" PRIx64 ".", task->name,
                node->cluster_id);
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
    task_init(&task, invocation);
    task.undoes = true;
    certificate_directory(arguments, &(struct identity){.kind = CERTIFICATE_USER}, &own_directory,
                          NULL);
    recovery.own_directory = own_directory;
    r = new_node_open_local(&recovery.node, &task) ?: recover(&recovery);
    new_node_deinit(&recovery.node);
    return task_end(&task, r);
}
