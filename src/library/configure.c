/* Takes a client's settings from raftkvctl's files and variables, or from another client. */
#include <fcntl.h>
#include <string.h>

#include "base/environment.h"
#include "base/file.h"
#include "config/client_options.h"
#include "config/local_nodes.h"
#include "library/nodes/nodes.h"
#include "tls/contents.h"

enum { PASSWORD_FILE_SIZE_MAX = 64 * 1024 };

static int choose_user(struct raftkv_client *client, const struct client_options *options,
                       struct failure *failure) {
    const char *user = getenv("RAFTKV_USER") ?: options->user;
    const char *path = environment_value("RAFTKV_PASSWORD_FILE");
    _cleanup_(secret_buffer_deinit) struct buffer text = BUFFER_NULL;
    int r;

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

static int configure(struct raftkv_client *client, const char *file, struct failure *failure) {
    _cleanup_(client_options_deinit) struct client_options options = {0};

    if ((!file || strcmp(file, "none") != 0) &&
        client_options_load(&options, OWN_ENVIRONMENT, file, config_keep_first_error, failure) != 0)
        return ERROR_INVALID_ARGUMENT;
    if (choose_user(client, &options, failure) != 0)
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

int raftkv_client_configure(struct raftkv_client *client, const char *file) {
    struct failure failure = {0};
    struct raftkv_failure explained;

    if (client->calls > 0 || client->attempts > 0)
        failure_set(&failure, ERROR_INVALID_ARGUMENT,
                    "raftkv_client_configure() must be called before the first request.");
    else if (configure(client, file ?: environment_value("RAFTKV_CONFIG"), &failure) == 0)
        return 0;
    explained = failure_for_program(&failure);
    return client_note_failure(client, &explained);
}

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
