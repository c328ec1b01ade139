/* Takes a client's settings from raftkvctl's files and variables, or from another client. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "base/environment.h"
#include "base/file.h"
#include "config/client_options.h"
#include "config/local_nodes.h"
#include "config/named_clusters.h"
#include "library/nodes/nodes.h"
#include "tls/contents.h"

enum { PASSWORD_FILE_SIZE_MAX = 64 * 1024 };

/* `user` and `path` override the options, and may be NULL. */
static int choose_user(struct raftkv_client *client, const struct client_options *options,
                       const char *user, const char *path, struct failure *failure) {
    _cleanup_(secret_buffer_deinit) struct buffer text = BUFFER_NULL;
    int r;

    user = user ?: options->user;
    if (client->user || !user || !*user)
        return 0;
    r = path ? 0 : client_options_password_file(options, user, &path, failure);
    if (r != 0)
        return r;
    if (!path)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "A user is configured without a password. Set PasswordFile= in "
                           "client.conf, or $RAFTKV_PASSWORD_FILE.");
    r = file_load(path, O_NOCTTY, PASSWORD_FILE_SIZE_MAX, &text);
    if (r < 0) /* do not show a relative path, which may be the password itself */
        return failure_set(failure, ERROR_INVALID_ARGUMENT, "%s: %s.",
                           path[0] == '/' ? path : "$RAFTKV_PASSWORD_FILE", strerror(-r));
    text.data[strcspn((const char *)text.data, "\r\n")] = 0;
    raftkv_client_set_user(client, user, (const char *)text.data);
    return 0;
}

static void set_tls_directory(struct raftkv_client *client, const char *directory) {
    free(client->tls_directory);
    client->tls_choice.directory = client->tls_directory = xstrdup(directory);
    client->files.choice = &client->tls_choice;
}

static void choose_tls(struct raftkv_client *client, const char *directory) {
    const struct tls_choice chosen = tls_choice_of_environment(OWN_ENVIRONMENT);

    if (!directory || client->files.given || tls_choice_is_made(&chosen))
        return;
    set_tls_directory(client, directory);
}

/* ---- named clusters ---- */

static void use_cluster(struct raftkv_client *client, const struct named_cluster *cluster) {
    endpoints_replace(client, cluster->options.endpoints);
    set_tls_directory(client, cluster->options.tls);
}

int client_use_cluster_variable(struct raftkv_client *client) {
    _cleanup_(named_cluster_deinit) struct named_cluster cluster = {0};
    struct failure ignored;
    const char *name;
    int r = named_cluster_of_environment(OWN_ENVIRONMENT, &name, &ignored);

    if (r == 0 && name)
        r = named_cluster_load(&cluster, OWN_ENVIRONMENT, name, &ignored);
    if (r == ERROR_UNAVAILABLE)
        return -EMFILE;
    if (r != 0)
        return r == ERROR_NOT_FOUND ? -ENOENT : -EINVAL;
    if (name)
        use_cluster(client, &cluster);
    client->is_of_variable = name;
    return 0;
}

static void forget_cluster_variable(struct raftkv_client *client) {
    endpoints_replace(client, NULL);
    free(TAKE(client->tls_directory));
    client->files.choice = NULL;
    client->is_of_variable = false;
}

static int configure_cluster(struct raftkv_client *client, const char *name,
                             struct failure *failure) {
    _cleanup_(named_cluster_deinit) struct named_cluster cluster = {0};
    int r = name ? 0 : named_cluster_of_environment(OWN_ENVIRONMENT, &name, failure);

    if (r != 0)
        return r;
    if (client->members || client->cluster_id != 0) /* from raftkv_client_new_like() */
        return failure_set(failure, ERROR_INVALID_ARGUMENT, "This client already has a cluster.");
    name = name ?: environment_value(CLUSTER_VARIABLE) ?: "";
    r = named_cluster_load(&cluster, OWN_ENVIRONMENT, name, failure);
    if (r == 0)
        r = choose_user(client, &cluster.options, NULL, NULL, failure);
    if (r != 0)
        return r;
    use_cluster(client, &cluster);
    client->is_of_variable = false;
    return 0;
}

/* ---- files and variables ---- */

static int configure_by_files(struct raftkv_client *client, const char *file,
                              struct failure *failure) {
    _cleanup_(client_options_deinit) struct client_options options = {0};

    if ((!file || strcmp(file, "none") != 0) &&
        client_options_load(&options, OWN_ENVIRONMENT, file, config_keep_first_error, failure) != 0)
        return ERROR_INVALID_ARGUMENT;
    if (choose_user(client, &options, getenv("RAFTKV_USER"),
                    environment_value("RAFTKV_PASSWORD_FILE"), failure) != 0)
        return ERROR_INVALID_ARGUMENT;
    choose_tls(client, client_options_tls(&options, OWN_ENVIRONMENT, file));
    if (!client->has_default_endpoint)
        return 0;
    if (options.endpoints)
        endpoints_replace(client, options.endpoints);
    else if (!file && !client->local_endpoint)
        client->local_endpoint = local_nodes_sole_endpoint();
    return 0;
}

static int configure(struct raftkv_client *client, const char *file, struct failure *failure) {
    if (client->is_of_variable && !file)
        return configure_cluster(client, NULL, failure);
    if (client->is_of_variable)
        forget_cluster_variable(client);
    return configure_by_files(client, file ?: environment_value("RAFTKV_CONFIG"), failure);
}

static int configure_with(typeof(configure) *step, struct raftkv_client *client, const char *text) {
    struct failure failure = {0};
    struct raftkv_failure explained;

    if (client->calls > 0 || client->attempts > 0)
        failure_set(&failure, ERROR_INVALID_ARGUMENT,
                    "raftkv_client_configure() must be called before the first request.");
    else if (step(client, text, &failure) == 0)
        return 0;
    failure.code = ERROR_INVALID_ARGUMENT;
    explained = failure_for_program(&failure);
    return client_note_failure(client, &explained);
}

int raftkv_client_configure(struct raftkv_client *client, const char *file) {
    return configure_with(configure, client, file);
}

int raftkv_client_configure_cluster(struct raftkv_client *client, const char *name) {
    return configure_with(configure_cluster, client, name);
}

/* ---- from another client ---- */

int client_new_for_renewals(struct raftkv_client **ret, const struct raftkv_client *model) {
    const struct secure_files *files = &model->files;
    struct raftkv_client *client;
    int r = raftkv_client_new(&client, endpoints_first(model)->address);

    if (r < 0)
        return r;
    endpoints_copy(client, model);
    /* If the model's line is good, its node is the best choice. It may be the only one that accepts
     * the password. */
    if (model->current)
        candidates_put_first(client, &model->current->peer);
    client->seeks_leader = client->waits_for_nodes = true;
    client->follow_members = false;
    client->files.choice = files->choice;
    if (files->given)
        raftkv_client_set_tls(client, files->authority, files->certificate, files->key);
    secure_files_share(&client->files, files);
    raftkv_client_set_user(client, model->user, model->password);
    *ret = client;
    return 0;
}

int raftkv_client_new_like(struct raftkv_client **ret, const struct raftkv_client *model) {
    const struct secure_files *files = &model->files;
    struct raftkv_client *client;
    int r = raftkv_client_new(&client, endpoints_first(model)->address);

    if (r < 0)
        return r;
    endpoints_copy(client, model);
    if (model->current)
        endpoints_prefer(client, model->current->address);
    client->has_default_endpoint = model->has_default_endpoint;
    client->inherits_endpoints = model->inherits_endpoints;
    client->local_endpoint = model->local_endpoint ? xstrdup(model->local_endpoint) : NULL;
    if (files->given)
        raftkv_client_set_tls(client, files->authority, files->certificate, files->key);
    else if (model->tls_directory)
        set_tls_directory(client, model->tls_directory);
    secure_files_share(&client->files, files);
    raftkv_client_set_user(client, model->user, model->password);
    client->timeout_ms = model->timeout_ms;
    client->waits_for_nodes = model->waits_for_nodes;
    client->fails_if_refused = model->fails_if_refused;
    client->follow_leader = model->follow_leader;
    client->follow_members = model->follow_members;
    *ret = client;
    return 0;
}
