/*
 * A user who works with several clusters keeps the files of each in ~/.config/raftkv/clusters/NAME.
 * The client.conf in that directory holds all settings for the cluster. Nothing is taken from the
 * user's other files or variables, so a name leads either to its cluster or to an error.
 *
 * Functions that return an int return 0, or an error code with `failure` set.
 */
#pragma once

#include "config/client_options.h"

#define CLUSTER_VARIABLE "RAFTKV_CLUSTER"

/* Sets *ret to the name that CLUSTER_VARIABLE selects. That is NULL if the variable is not set, or
 * if a parent raftkvctl has passed it on together with the cluster's settings. Fails if the
 * variable is empty, or if another variable selects a cluster too. */
[[nodiscard]] int named_cluster_of_environment(char *const *environment, const char **ret,
                                               struct failure *failure);

/* Checks the name, and sets *ret to the cluster's directory (malloc'd), which need not exist. */
[[nodiscard]] int named_cluster_directory(char *const *environment, const char *name, char **ret,
                                          struct failure *failure);
/* Returns the first names of the user's clusters for a message (malloc'd), or NULL if there is
 * none.
 */
char *named_clusters_list(char *const *environment);
/* Returns ERROR_NOT_FOUND, with a message that says that the cluster does not exist and lists those
 * that do. */
[[nodiscard]] int named_cluster_refuse(char *const *environment, const char *name,
                                       struct failure *failure);

/* A zeroed one is empty. */
struct named_cluster {
    char *directory, *file;
    struct client_options options; /* `endpoints` and `tls` are always set */
};

/* Reads the settings of a cluster. Returns ERROR_NOT_FOUND if it has no client.conf. Call
 * named_cluster_deinit() also after an error. */
[[nodiscard]] int named_cluster_load(struct named_cluster *cluster, char *const *environment,
                                     const char *name, struct failure *failure);
void named_cluster_deinit(struct named_cluster *cluster);

/* Returns the name (malloc'd) of the cluster whose client.conf has this path, or NULL. */
char *named_cluster_of_file(char *const *environment, const char *file);
