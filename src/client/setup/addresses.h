/* addresses: where a new node listens, from the options and the machine's interfaces. */
#pragma once

#include "client/setup/task.h"

/* All strings are malloc'd. */
struct node_addresses {
    char *settings;     /* the lines of [Node] */
    char *listeners;    /* every HOST:PORT that it listens on, separated by spaces */
    char *peer_address; /* the advertised one */
};

/* `member` is the client address of a member of the cluster, or NULL for its first node. */
int node_addresses_choose(struct task *task, const char *member, struct node_addresses *ret);
void node_addresses_deinit(struct node_addresses *addresses);

/* Appends a word to a malloc'd list, which may start as NULL. */
void word_list_add(char **list, const char *separator, const char *word);
