/*
 * new_node: the node on which a set-up command works, and the steps that init and join share.
 *
 * A node's files are written in this order: the file "unfinished" (marker.h), the TLS files, and
 * NAME.conf. Because NAME.conf requires TLS, the node never listens on the network without TLS. If
 * NAME.conf already exists, none of its lines are changed or removed.
 */
#pragma once

#include "cluster/cluster_ids.h"
#include "config/setup_options.h"
#include "config/shared_options.h"
#include "raftkvctl/setup/addresses.h"
#include "raftkvctl/setup/marker.h"
#include "raftkvctl/setup/plan.h"

#define COPY_SETTINGS "Copy those under SHARED SETTINGS in raftkv.conf(5) yourself."

/* The ids in the data directory's file "identity". An id is 0 if it is missing or unknown. */
struct data_identity {
    uint64_t cluster_id, member_id, incarnation;
    struct cluster_ids replaces;
    bool is_foreign; /* the file is damaged, or belongs to another node */
};

struct new_node {
    struct task *task; /* the running command; task->name is the node's name */
    struct marker marker;
    /* The path of the directory that marks the node as a test restore (rehearsal.h). The path is
     * set even if that directory does not exist. */
    char *rehearsal;
    char *file; /* the path of NAME.conf */
    struct setup_options options;
    struct data_identity data;
    struct survey survey;
    struct plan plan;
    /* The addresses chosen for the node. If NAME.conf already exists, only addresses.peer_address
     * is set. */
    struct node_addresses addresses;
    struct subject identity; /* the identity in the node's certificate */
};

/* Returns 0, or ERROR_INVALID_ARGUMENT if init and join cannot use this name. */
[[nodiscard]] int new_node_check_name(const char *name, struct failure *failure);
/* Looks at the default endpoint for a node that runs without TLS and is in no cluster. Returns its
 * name (malloc'd), or NULL. */
char *new_node_find_waiting(void);

/* Sets task->name to the node that the command works on: the value of --name=, or else the name of
 * the machine's only node. The name stays unset if the machine has no node. If the machine has
 * several nodes, the name stays unset for init and restore, and other commands get an error. */
[[nodiscard]] int new_node_choose(struct task *task);
/* Initializes `node`, and fills node->survey from the node's existing files. Changes nothing on
 * disk. Call new_node_deinit() afterwards, even after an error. */
[[nodiscard]] int new_node_open(struct new_node *node, struct task *task);
/* Selects this machine's node (new_node_choose()), locks /etc/raftkv against other set-up commands,
 * and examines the node (new_node_open()). Fails if the machine has no node. */
[[nodiscard]] int new_node_open_local(struct new_node *node, struct task *task);
/* Reads the file "identity" in the node's data directory, and updates node->data and
 * node->survey.data from it. */
[[nodiscard]] int new_node_examine_data(struct new_node *node);
void new_node_deinit(struct new_node *node);
/*
 * Sets node->plan from node->survey, and checks the plan's risks with task_check().
 *
 * `examined` is the result of collecting the survey: 0 or an error. An error is returned unchanged,
 * with one exception. If it is ERROR_ALREADY_EXISTS and a risk forbids the command, that risk is
 * reported instead, because it may be the cause.
 */
[[nodiscard]] int new_node_decide(struct new_node *node, int examined);

/* Chooses the node's addresses, and checks that their ports are free. If NAME.conf exists, it
 * checks instead that the command line agrees with that file. `member` is the client address of a
 * member of the cluster to join, or NULL for a cluster's first node. */
[[nodiscard]] int new_node_choose_addresses(struct new_node *node, const char *member);
/* Creates NAME.conf if it is missing, and adds the cluster's shared settings to that file. */
[[nodiscard]] int new_node_configure(struct new_node *node, const struct inheritance *inheritance);
/* Starts the node's systemd unit. Without systemd, the user must start the node. In that case, the
 * function sets task->awaits to the command to run, unless the node is already running. */
[[nodiscard]] int new_node_start(struct new_node *node);
/* Creates the node's data directory, if it is the default one. Returns whether it is, and belongs
 * to root. Errors are left to raftkvd, which reports them when it opens the directory. */
bool new_node_create_data_directory(const struct new_node *node);

/* Returns a new transport to the node, which uses the TLS files in `directory`. */
struct transport *new_node_connect(const struct new_node *node, const char *directory);
bool new_node_is_on_bus(const struct new_node *node);
/* Sends a request as an administrator: over D-Bus, or with the TLS files in `own_directory`, which
 * may be NULL. The return values are those of transport_call_checked(). */
[[nodiscard]] int new_node_call(const struct new_node *node, const char *own_directory,
                                Request *request, Response **ret);
/* Whether the node is running, is a voter, and knows a leader. */
bool new_node_is_voter(const struct new_node *node);
