#include "config/named_clusters.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/environment.h"
#include "base/file.h"
#include "base/inherited.h"
#include "base/memory.h"
#include "base/starts_with.h"
#include "base/text_join.h"
#include "tls/user.h"

#define NAME_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_.-"

enum { NAME_LENGTH_MAX = 63, LISTED_LENGTH_MAX = 120 };

/* A valid name needs no quotes in a path or in a shell. */
static bool is_valid(const char *name) {
    const size_t length = strspn(name, NAME_CHARACTERS);

    return isalnum((unsigned char)name[0]) && length <= NAME_LENGTH_MAX && !name[length];
}

/* Returns the directory of all named clusters with a final slash (malloc'd), or NULL. */
static char *root_directory(char *const *environment) {
    _cleanup_free_ char *home = home_directory(environment);

    return home ? xasprintf("%s/.config/raftkv/clusters/", home) : NULL;
}

/* Returns the name of another variable with which the user selects a cluster, or NULL. */
static const char *competing_variable(char *const *environment) {
    if (variable_is_own(environment, "RAFTKV_ENDPOINTS"))
        return "RAFTKV_ENDPOINTS";
    if (variable_is_own(environment, "RAFTKV_CONFIG") &&
        strcmp(environment_find(environment, "RAFTKV_CONFIG"), "none") != 0)
        return "RAFTKV_CONFIG";
    return NULL;
}

int named_cluster_of_environment(char *const *environment, const char **ret,
                                 struct failure *failure) {
    const char *name = environment_find(environment, CLUSTER_VARIABLE), *other;

    *ret = NULL;
    if (!name)
        return 0;
    /* An empty name usually comes from an unset shell variable. */
    if (!*name)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "$" CLUSTER_VARIABLE " is empty. Set it to the name of a cluster, or "
                           "unset it.");
    other = competing_variable(environment);
    if (other)
        return failure_set(
            failure, ERROR_INVALID_ARGUMENT,
            "Both $" CLUSTER_VARIABLE " and $%s select a cluster. Unset one of them.", other);
    if (!inheritance_of(environment, CLUSTER_VARIABLE) ||
        !inheritance_of(environment, "RAFTKV_CONFIG"))
        *ret = name;
    return 0;
}

int named_cluster_directory(char *const *environment, const char *name, char **ret,
                            struct failure *failure) {
    _cleanup_free_ char *root = root_directory(environment);

    if (!is_valid(name))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The name of a cluster must have 1 to %d letters, digits and _ - . and "
                           "start with a letter or a digit.",
                           NAME_LENGTH_MAX);
    if (!root)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "Your account has no home directory for the files of cluster %s.", name);
    *ret = xasprintf("%s%s", root, name);
    return 0;
}

static int has_valid_name(const struct dirent *entry) {
    return is_valid(entry->d_name);
}

char *named_clusters_list(char *const *environment) {
    _cleanup_free_ char *root = root_directory(environment);
    _cleanup_free_ struct dirent **entries = NULL;
    const int count = root ? scandir(root, &entries, has_valid_name, alphasort) : 0;
    bool is_cut = false;
    char *list = NULL;

    for (int i = 0; i < count; i++) {
        _cleanup_free_ struct dirent *entry = entries[i];
        _cleanup_free_ char *file = xasprintf("%s%s/" CONFIG_CLIENT_FILE, root, entry->d_name);

        if (is_cut || access(file, F_OK) < 0)
            continue;
        is_cut = list && strlen(list) > LISTED_LENGTH_MAX;
        text_join(&list, ", ", is_cut ? "and more" : entry->d_name);
    }
    return list;
}

int named_cluster_refuse(char *const *environment, const char *name, struct failure *failure) {
    _cleanup_free_ char *root = root_directory(environment);
    _cleanup_free_ char *names = named_clusters_list(environment);

    return failure_set(failure, ERROR_NOT_FOUND,
                       "There is no cluster named %s in %.150s, which has %s. To add it, run "
                       "\"raftkvctl join --cluster=%s\".",
                       name, root, names ?: "none", name);
}

int named_cluster_load(struct named_cluster *cluster, char *const *environment, const char *name,
                       struct failure *failure) {
    _cleanup_free_ char *authority = NULL;
    struct client_options *options = &cluster->options;
    int r = named_cluster_directory(environment, name, &cluster->directory, failure);

    if (r != 0)
        return r;
    cluster->file = xasprintf("%s/" CONFIG_CLIENT_FILE, cluster->directory);
    if (access(cluster->file, F_OK) < 0 && (errno == ENOENT || errno == ENOTDIR))
        return named_cluster_refuse(environment, name, failure);
    failure->code = ERROR_OK;
    r = client_options_load(options, environment, cluster->file, config_keep_first_error, failure);
    if (r != 0)
        return r;
    if (!options->endpoints)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "%.300s has no Endpoints=, which a named cluster needs.", cluster->file);
    authority = xasprintf("%s/ca.crt", cluster->directory);
    if (!options->tls)
        options->tls = xstrdup(path_exists(authority) ? cluster->directory : TLS_OF_NOBODY);
    return 0;
}

void named_cluster_deinit(struct named_cluster *cluster) {
    free(TAKE(cluster->directory));
    free(TAKE(cluster->file));
    client_options_deinit(&cluster->options);
}

char *named_cluster_of_file(char *const *environment, const char *file) {
    _cleanup_free_ char *root = root_directory(environment), *name = NULL;
    char *rest;

    if (!root || !starts_with(file, root))
        return NULL;
    rest = name = xstrdup(file + strlen(root));
    (void)strsep(&rest, "/");
    return rest && strcmp(rest, CONFIG_CLIENT_FILE) == 0 && is_valid(name) ? TAKE(name) : NULL;
}
