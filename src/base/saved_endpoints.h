/*
 * saved_endpoints: the members' addresses, as raftkvctl saves them next to a user's TLS files.
 * libraftkv reads them too. They are in one of two files:
 *
 * - client.conf, if "raftkvctl join" has written it. The user may add addresses to its Endpoints=,
 *   so a comment records which ones are the members'. A file with another first line is left to its
 *   author.
 * - members, for a user who has no Endpoints= because there is a node on the same machine. Root
 *   without a certificate keeps it next to the node's TLS files.
 */
#pragma once

#include <stdbool.h>

#include "base/cluster/cluster_ids.h"

#define SAVED_ENDPOINTS_FILE "client.conf"
#define SAVED_MEMBERS_FILE "members"
/* The start of the comment in client.conf. */
#define SAVED_MEMBERS_COMMENT "# Members: "

/* For lists of addresses that are separated by spaces. They are malloc'd, or NULL if empty. */
bool endpoint_list_has(const char *list, const char *address);
void endpoint_list_add(char **list, const char *address);
/* Adds the addresses that are missing. */
void endpoint_list_merge(char **list, const char *other);
bool endpoint_lists_overlap(const char *list, const char *other);
/* Returns the members in the order of `earlier`, which may be NULL, and the others at random
 * places. Clients start with their first endpoint, so this spreads them over the cluster. */
char *endpoint_list_spread(const char *earlier, const char *members);

/* Whether the text of a client.conf still has the first line that lets raftkvctl change it. */
bool saved_endpoints_are_from_join(const char *text);
/* Return a list of addresses like endpoint_list_add(): from a client.conf, from a members file, or
 * from whichever a directory has. */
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
 * Names a file that "raftkvctl lock" or "watch" keeps current for its command, whose environment
 * cannot change. The first line has the $RAFTKV_ENDPOINTS that raftkvctl has set, the second the
 * members, and the third the replaced clusters.
 */
#define INHERITED_MEMBERS_VARIABLE "RAFTKV_MEMBERS_FILE"
#define INHERITED_MEMBERS_FORMAT "%s\nEndpoints=%s\nreplaces=%s\n"
/* Returns the members in the file of INHERITED_MEMBERS_VARIABLE, or NULL if there are none or
 * $RAFTKV_ENDPOINTS has been changed. */
char *inherited_members_read(void);
struct cluster_ids inherited_replaced_read(void);
