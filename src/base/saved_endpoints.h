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

/* These return such a list: from a client.conf, from a members file, or from either. */
char *saved_endpoints_read(const char *path);
char *saved_members_read(const char *path);
char *saved_endpoints_find(const char *directory);

/*
 * These return the text (malloc'd) that the file should have for these members, or NULL if it
 * should stay as it is. In client.conf, only the addresses of former members are removed, and a
 * list without any member's address is not changed.
 */
char *saved_endpoints_revise(const char *path, const char *members);
char *saved_members_revise(const char *path, const char *members);
