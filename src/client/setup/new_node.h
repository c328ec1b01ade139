/*
 * new_node: the steps that init and join have in common.
 *
 * A node's files are written in the order marker, TLS files, NAME.conf. That file requires TLS, so
 * the node never listens on the network without it. An existing NAME.conf is never changed.
 */
#pragma once

#include "client/setup/addresses.h"
#include "client/setup/marker.h"
#include "config/setup_options.h"

struct new_node {
    struct task *task; /* has the name */
    struct marker marker;
    char *file;
    char *text; /* of the file when the task began; NULL: it did not exist */
    struct setup_options options;
    bool has_data;
    bool is_half_written;            /* a restore or recovery of that data was interrupted */
    uint64_t cluster_id;             /* of its data; 0: none, or unknown */
    struct node_addresses addresses; /* without a file: all of it; with one: peer_address */
    struct identity identity;        /* for its certificate */
};

/* Returns 0, or ERROR_INVALID_ARGUMENT if init and join cannot use this name. */
int new_node_check_name(const char *name, struct failure *failure);
/* The name (malloc'd) of a node without TLS at the default endpoint that is in no cluster, or NULL.
 */
char *new_node_find_waiting(void);

/* Examines what exists of the node, and changes nothing. Needs new_node_deinit(). */
int new_node_open(struct new_node *node, struct task *task);
/* The same for the node of --name=, or the only one. It also sets the task's name and lock. */
int new_node_open_local(struct new_node *node, struct task *task);
/* Looks at the data again, after it was changed. */
int new_node_examine_data(struct new_node *node);
void new_node_deinit(struct new_node *node);
/* Whether its file was written by this command; NULL: by init or join. */
bool new_node_was_created_by(const struct new_node *node, const char *command);
/* Whether this machine has no other node, which might need the CA. */
bool new_node_is_alone(const struct new_node *node);
/* These return ERROR_ALREADY_EXISTS with advice. */
int new_node_refuse_data(struct new_node *node);
int new_node_refuse_file(struct new_node *node, const char *path);

/* Chooses the addresses and checks that they are free. With an existing file, checks that the
 * options agree with it instead. `member` is as for node_addresses_choose(). */
int new_node_plan(struct new_node *node, const char *member);
/* Writes NAME.conf unless it exists. 0 selects the default lifetime of certificates. */
int new_node_configure(struct new_node *node, uint64_t lifetime_ms);
/* Starts the unit. Without systemd, sets the task's `awaits` unless the node is running. */
int new_node_start(struct new_node *node);

/* A transport to the node, with the TLS files of this directory. It sets $RAFTKV_TLS. */
struct transport *new_node_connect(const struct new_node *node, const char *directory);
bool new_node_is_on_bus(const struct new_node *node);
/* Sends a request as an administrator: over D-Bus, or with the TLS files in `own_directory`, which
 * may be NULL. Returns as transport_call_checked(). */
int new_node_call(const struct new_node *node, const char *own_directory, Request *request,
                  Response **ret);
/* Whether it is running, is a voter, and knows a leader. */
bool new_node_is_voter(const struct new_node *node);
