#include "config/client_options.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <syslog.h>
#include <unistd.h>

#include "base/address.h"
#include "base/environment.h"
#include "base/file.h"
#include "base/error.h"
#include "base/memory.h"
#include "base/starts_with.h"
#include "base/token.h"
#include "config/local_nodes.h"
#include "config/parser.h"
#include "tls/user.h"

enum { ENDPOINTS, USER, PASSWORD_FILE, TLS, KEYS_COUNT };

struct loading {
    struct client_options options;
    struct config_parser parser;
    bool in_machine_file;
    bool has_password_file; /* the file being read has set PasswordFile= */
};

/* ---- keys ---- */

static bool are_endpoints(const char *value) {
    _cleanup_free_ char *copy = xstrdup(value);
    char *rest = copy, *endpoint;
    size_t count = 0;

    for (; (endpoint = endpoint_next(&rest)); count++)
        if (!address_valid(endpoint))
            return false;
    return count > 0;
}

static bool is_user(const char *value) {
    return !strchr(value, ':') && !is_token(value);
}

static bool is_absolute(const char *value) {
    return value[0] == '/';
}

static bool is_tls(const char *value) {
    return is_absolute(value) || strcmp(value, TLS_OF_NOBODY) == 0;
}

static const struct {
    struct config_key key;
    size_t offset;
    bool (*is_valid)(const char *value);
    const char *allowed;
} keys[KEYS_COUNT] = {
    [ENDPOINTS] =
        {{CONFIG_CLIENT_SECTION, "Endpoints", .is_confidential = true},
         offsetof(struct client_options, endpoints),
         are_endpoints,
         "addresses (HOST:PORT) separated by spaces or commas, such as db1.example.org:4711"},
    [USER] = {{CONFIG_CLIENT_SECTION, "User", .is_confidential = true},
              offsetof(struct client_options, user),
              is_user,
              "a user name; put the password or token in the file that PasswordFile= names"},
    [PASSWORD_FILE] = {{CONFIG_CLIENT_SECTION, "PasswordFile", .is_path = true,
                        .is_confidential = true},
                       offsetof(struct client_options, password_file),
                       is_absolute,
                       "the absolute path of a file that contains the password"},
    [TLS] = {{CONFIG_CLIENT_SECTION, "TLS", .is_path = true},
             offsetof(struct client_options, tls),
             is_tls,
             "the absolute path of a directory that contains ca.crt, or " TLS_OF_NOBODY},
};

static struct config_key describe_key(size_t index) {
    return keys[index].key;
}

static void replace(char **text, const char *value) {
    free(*text);
    *text = value && *value ? xstrdup(value) : NULL;
}

static bool set_key(void *values, size_t index, const char *value,
                    char ret_allowed[static CONFIG_ALLOWED_SIZE]) {
    struct loading *loading = values;

    if (*value && !keys[index].is_valid(value)) {
        snprintf(ret_allowed, CONFIG_ALLOWED_SIZE, "%s", keys[index].allowed);
        return false;
    }
    replace((char **)(void *)((char *)&loading->options + keys[index].offset), value);
    if (index == TLS)
        loading->options.tls_is_of_machine = loading->in_machine_file;
    loading->has_password_file |= index == PASSWORD_FILE;
    return true;
}

static const struct config_schema schema = {
    .keys_count = KEYS_COUNT,
    .key = describe_key,
    .set = set_key,
    .foreign_section = "Node",
    .foreign_error = "[Node] makes this the configuration of a node; raftkvctl's settings belong "
                     "under [" CONFIG_CLIENT_SECTION "] in a file of their own",
};

/* ---- files ---- */

static void read_file(struct loading *loading, const char *file) {
    loading->has_password_file = false;
    config_parse_file(&loading->parser, file);
    config_parse_drop_ins(&loading->parser, file);
    if (loading->has_password_file)
        replace(&loading->options.password_user, loading->options.user);
}

/* Reads the file if it exists. An unreadable file causes only a warning, because a file that is
 * meant for root must not stop the commands of other users. */
static void read_optional_file(struct loading *loading, const char *file) {
    if (access(file, F_OK) < 0)
        return;
    if (access(file, R_OK) < 0)
        config_report(&loading->parser, LOG_WARNING, file, 0, "%s, ignored", strerror(errno));
    else
        read_file(loading, file);
}

char *client_options_file_of_user(char *const *environment) {
    const char *base = environment_find(environment, "XDG_CONFIG_HOME");
    _cleanup_free_ char *home = tls_home(environment);

    if (base && is_absolute(base))
        return xasprintf("%s/raftkv/" CONFIG_CLIENT_FILE, base);
    return home ? xasprintf("%s/.config/raftkv/" CONFIG_CLIENT_FILE, home) : NULL;
}

/* Reads the client.conf of the machine, the user and the unit. A later file overrides an earlier
 * one. For a service, the user's file is read first, so that the machine's file overrides it. */
static void read_default_files(struct loading *loading, char *const *environment) {
    const char *credentials = tls_directory_of_unit(environment);
    bool is_service = !environment_value_in(environment, "HOME") &&
                      !environment_value_in(environment, "XDG_CONFIG_HOME");
    _cleanup_free_ char *own = client_options_file_of_user(environment);
    _cleanup_free_ char *of_unit =
        credentials ? xasprintf("%s/" CONFIG_CLIENT_FILE, credentials) : NULL;

    if (own && is_service)
        read_optional_file(loading, own);
    loading->in_machine_file = true;
    if (!local_node_is_named_client())
        read_optional_file(loading, CONFIG_DIRECTORY "/" CONFIG_CLIENT_FILE);
    loading->in_machine_file = false;
    if (own && !is_service)
        read_optional_file(loading, own);
    if (of_unit)
        read_optional_file(loading, of_unit);
}

static void loading_deinit(struct loading *loading) {
    config_parser_deinit(&loading->parser);
    client_options_deinit(&loading->options);
}

int client_options_load(struct client_options *ret, char *const *environment, const char *file,
                        option_report report, void *data) {
    _cleanup_(loading_deinit) struct loading loading = {0};
    const struct config_place *place;

    config_parser_init(&loading.parser, &schema, &loading, report, data);
    if (file)
        read_file(&loading, file);
    else
        read_default_files(&loading, environment);
    if (loading.parser.failed)
        return loading.parser.had_shortage ? ERROR_UNAVAILABLE : ERROR_INVALID_ARGUMENT;
    place = &loading.parser.places[ENDPOINTS];
    if (place->file)
        loading.options.endpoints_file = xstrdup(place->file);
    loading.options.endpoints_line = place->line;
    *ret = loading.options;
    loading.options = (struct client_options){0};
    return 0;
}

void client_options_deinit(struct client_options *options) {
    free(options->endpoints);
    free(options->endpoints_file);
    free(options->user);
    free(options->password_file);
    free(options->password_user);
    free(options->tls);
    *options = (struct client_options){0};
}

/* ---- which settings apply ---- */

/* Whether the TLS files in the systemd unit's credentials override the setting TLS=, whose value is
 * `tls`. That includes a TLS= from a client.conf among the credentials, because it names the
 * original files, which the unit may be unable to read. `file` is the configuration file that the
 * user has named, or NULL. */
static bool credentials_override(char *const *environment, const char *tls, const char *file) {
    const char *directory = tls_directory_of_unit(environment);

    return directory && strcmp(tls, TLS_OF_NOBODY) != 0 && (!file || starts_with(file, directory));
}

const char *client_options_tls(const struct client_options *options, char *const *environment,
                               const char *file) {
    _cleanup_free_ char *own = NULL;

    if (!options->tls || credentials_override(environment, options->tls, file))
        return NULL;
    own = environment_value_in(environment, "HOME") ? tls_directory_in_home(environment) : NULL;
    return options->tls_is_of_machine && own ? NULL : options->tls;
}

int client_options_password_file(const struct client_options *options, const char *user,
                                 const char **ret, struct failure *failure) {
    bool applies = !options->password_user || strcmp(options->password_user, user) == 0;
    const char *path = applies ? options->password_file : NULL;
    struct stat status;

    /* Refuse a password file to which others have access. If root owns the file, its group may read
     * it. A missing file is reported later, when it is read. */
    if (path && stat(path, &status) == 0 && S_ISREG(status.st_mode) &&
        (status.st_mode & (status.st_uid == 0 ? S_IWGRP | S_IRWXO : S_IRWXG | S_IRWXO)) &&
        !file_is_mounted_secret(path))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The password file %s is accessible to other users (mode %04o). Use "
                           "\"chmod 600\", or 640 if root owns it.",
                           path, (unsigned)status.st_mode & 07777);
    *ret = path;
    return 0;
}
