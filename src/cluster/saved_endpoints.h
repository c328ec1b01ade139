/*
 * saved_endpoints: the members' addresses, as raftkvctl saves them next to a user's TLS files.
 * libraftkv reads them too. They are in one of two files:
 *
 * - client.conf, if "raftkvctl join" has written it. The user may add addresses to its Endpoints=,
 *   so a comment records which ones are the members'. raftkvctl changes this file only if it still
 *   has the first line that "raftkvctl join" wrote.
 * - members, for a user who has no Endpoints= because there is a node on the same machine. Root
 *   without a certificate keeps it next to the node's TLS files.
 */
#pragma once

#include "cluster/cluster_ids.h"

#define SAVED_ENDPOINTS_FILE "client.conf"
#define SAVED_MEMBERS_FILE "members"
/* The start of the comment in client.conf. */
#define SAVED_MEMBERS_COMMENT "# Members: "

/* An endpoint list is a malloc'd string of addresses separated by spaces, or NULL if empty. */
bool endpoint_list_has(const char *list, const char *address);
void endpoint_list_add(char **list, const char *address);
/* Appends those addresses of `other` that *list does not have yet. */
void endpoint_list_merge(char **list, const char *other);
bool endpoint_lists_overlap(const char *list, const char *other);
/* Returns `members` in a new order. Those that are also in `earlier`, which may be NULL, keep the
 * order that they have there. The others are inserted at random positions. Clients start with their
 * first endpoint, so this spreads the clients over the cluster. */
char *endpoint_list_spread(const char *earlier, const char *members);

/* Whether the text of a client.conf still has the first line that lets raftkvctl change it. */
bool saved_endpoints_are_from_join(const char *text);
/* These functions return the saved addresses as an endpoint list. The first reads a client.conf,
 * the second a members file, and the third whichever of the two is in `directory`. */
char *saved_endpoints_read(const char *path);
char *saved_members_read(const char *path);
char *saved_endpoints_find(const char *directory);

/*
 * These return the text (malloc'd) that the file should have for these members, or NULL if it
 * should stay as it is.
 *
 * In client.conf, the addresses of former members are removed, but addresses that the user has
 * added stay, and so does an order that the user has chosen. The list is changed only if it has the
 * address of a current member or, with `changes_cluster`, of a former member.
 */
char *saved_endpoints_revise(const char *path, const char *members, bool changes_cluster);
char *saved_members_revise(const char *path, const char *members);

/*
 * "raftkvctl lock" and "raftkvctl watch" cannot change the environment of a running command. So
 * they keep the current members in a file, whose path is in this variable. The file has three
 * lines: the value that raftkvctl has set for $RAFTKV_ENDPOINTS, the members' addresses, and the
 * IDs of the replaced clusters.
 */
#define INHERITED_MEMBERS_VARIABLE "RAFTKV_MEMBERS_FILE"
#define INHERITED_MEMBERS_FORMAT "%s\nEndpoints=%s\nreplaces=%s\n"
/* Returns the members in the file of INHERITED_MEMBERS_VARIABLE, or NULL if there are none or
 * $RAFTKV_ENDPOINTS has been changed. */
char *inherited_members_read(void);
struct cluster_ids inherited_replaced_read(void);
