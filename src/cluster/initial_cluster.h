/* The value of InitialCluster=: the names and peer addresses of a new cluster's voters. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/limits.h"

/* The size of the longest valid value, including the NUL, if entries have single separators. */
enum { INITIAL_CLUSTER_SIZE = INITIAL_MEMBERS_MAX * (MEMBER_NAME_MAX + ADDRESS_MAX + 2) };

struct initial_member {
    char name[MEMBER_NAME_MAX + 1];
    char address[ADDRESS_MAX + 1];
};

struct initial_cluster {
    struct initial_member members[INITIAL_MEMBERS_MAX]; /* sorted by name */
    size_t count;
    uint64_t checksum; /* independent of the entries' order and separators; never 0 */
};

/* Parses entries NAME=HOST:PORT, separated by white space or commas. Returns -EINVAL unless there
 * are 1 to INITIAL_MEMBERS_MAX valid ones, with different names and different addresses. */
[[nodiscard]] int initial_cluster_parse(const char *text, struct initial_cluster *ret);
/* Mixes the value of InitialClusterToken= into the checksum. An empty token changes nothing. */
void initial_cluster_add_token(struct initial_cluster *cluster, const char *token);
/* Returns NULL if the name is not listed. */
const struct initial_member *initial_cluster_find(const struct initial_cluster *cluster,
                                                  const char *name);
void initial_cluster_format(const struct initial_cluster *cluster,
                            char ret[static INITIAL_CLUSTER_SIZE]);
