#include "client/settings/settings.h"

#include <string.h>
#include <sys/stat.h>
#include <syslog.h>
#include <unistd.h>

#include "base/check.h"
#include "base/environment.h"
#include "base/memory.h"
#include "base/saved_endpoints.h"
#include "client/settings/local_route.h"
#include "tls/user.h"

static void report(void *data, int priority, const char *file, unsigned line, const char *message) {
    const char *severity = priority == LOG_WARNING ? "warning: " : "";

    (void)data;
    if (line)
        notice("%s%s:%u: %s", severity, file, line, message);
    else
        notice("%s%s: %s", severity, file, message);
}

static bool tls_is_chosen(void) {
    const char *value = getenv("RAFTKV_TLS");

    return (value && *value) || tls_files_are_named();
}

/* The path is made absolute, because a command that raftkvctl runs may change its directory. */
static void export_path(const char *variable, const char *path) {
    _cleanup_free_ char *absolute = path ? absolute_path(path) : NULL;

    if (!path)
        return;
    setenv(variable, absolute, true);
    unsetenv("RAFTKV_TLS");
}

/* TLS= in a client.conf among the credentials names the originals, which the unit may not be able
 * to read. `file` is the one that was asked for, or NULL. */
static bool credentials_override(const char *tls, const char *file) {
    const char *directory = tls_directory_of_unit();

    return directory && strcmp(tls, TLS_OF_NOBODY) != 0 &&
           (!file || strncmp(file, directory, strlen(directory)) == 0);
}

/* The variable reaches libraftkv, here and in the commands that lock, elect and watch run. */
static void apply_tls(const struct client_options *options, const char *file, bool writes_tls) {
    _cleanup_free_ char *own = NULL;

    if (!options->tls || tls_is_chosen() || credentials_override(options->tls, file))
        return;
    own = environment_value("HOME") ? tls_directory_in_home() : NULL;
    if (!options->tls_is_of_machine || !(own || writes_tls))
        setenv("RAFTKV_TLS", options->tls, true);
}

int settings_load(struct invocation *invocation, struct settings *settings, bool writes_tls) {
    const struct arguments *arguments = invocation->arguments;
    const char *file = arguments->config;

    if (!arguments->cert != !arguments->key)
        return fail_usage(invocation, "--cert and --key must be given together.");
    export_path(TLS_VARIABLE_AUTHORITY, arguments->cacert);
    export_path(TLS_VARIABLE_CERTIFICATE, arguments->cert);
    /* Under its earlier name, a command that raftkvctl runs can override it with either. */
    export_path(TLS_VARIABLE_KEY, arguments->key);
    if (arguments->key)
        unsetenv(TLS_VARIABLE_KEY_FILE);
    if (file && strcmp(file, CONFIG_NONE) == 0)
        return 0;
    if (client_options_load(&settings->options, file, report, NULL) != 0)
        return EXIT_STATUS_USAGE;
    settings->is_of_machine = !file;
    apply_tls(&settings->options, file, writes_tls);
    return 0;
}

/* Root may share a password with a group. A file that is missing is reported when it is read. */
static int check_password_file(struct invocation *invocation, const char *path) {
    struct stat status;

    if (stat(path, &status) < 0 || !S_ISREG(status.st_mode) ||
        !(status.st_mode & (status.st_uid == 0 ? S_IWGRP | S_IRWXO : S_IRWXG | S_IRWXO)))
        return 0;
    return fail_local(invocation,
                      "The password file %s is accessible to other users (mode %04o). Use \"chmod "
                      "600\", or 640 if root owns it.",
                      path, (unsigned)status.st_mode & 07777);
}

static int apply_user(struct invocation *invocation, const struct client_options *options,
                      struct arguments *arguments) {
    const char *user;

    /* An empty $RAFTKV_USER selects no user. */
    if (!arguments->login.user && !getenv("RAFTKV_USER"))
        arguments->login.user = options->user;
    user = arguments->login.user;
    if (!user || arguments->password_file || !options->password_file ||
        (options->password_user && strcmp(options->password_user, user) != 0))
        return 0;
    arguments->password_file = options->password_file;
    return check_password_file(invocation, options->password_file);
}

/* Any member can serve keys and leases. Other commands, such as status, concern the node itself. */
static void add_other_members(struct arguments *arguments) {
    _cleanup_free_ char *list = NULL, *members = NULL;

    if (!(arguments->flags & COMMAND_ANY_MEMBER))
        return;
    arguments->login.follows_members = true;
    if (!arguments->members_file)
        return;
    list = xstrdup(arguments->endpoints[0]);
    members = saved_members_read(arguments->members_file);
    endpoint_list_merge(&list, members);
    check(arguments_set_endpoints(arguments, list) == 0);
}

static void apply_local_route(struct settings *settings, struct arguments *arguments,
                              bool needs_tcp) {
    /* D-Bus would ignore a user or a certificate that was asked for. */
    bool has_identity = arguments->login.user || tls_is_chosen() || tls_directory_of_unit();
    struct local_route route = local_route_find(!needs_tcp && !has_identity);

    if (route.endpoint)
        check(arguments_set_endpoints(arguments, route.endpoint) == 0);
    free(route.endpoint);
    arguments->members_file = settings->members_file = route.members_file;
    add_other_members(arguments);
    if (route.bus_node)
        arguments->bus = LOCAL_ROUTE_BUS;
    arguments->node = settings->node = route.bus_node;
    settings->node_needing_certificate = route.node_needing_certificate;
    if (!has_identity)
        arguments->node_needing_certificate = route.node_needing_certificate;
    settings->endpoints_origin = route.origin;
    if (route.origin)
        arguments->endpoints_origin = route.origin;
}

int settings_apply(struct invocation *invocation, struct settings *settings,
                   struct arguments *arguments, bool needs_tcp) {
    const struct client_options *options = &settings->options;
    int status = apply_user(invocation, options, arguments);

    if (status != 0 || !arguments->endpoints_are_default)
        return status;
    if (options->endpoints) {
        check(arguments_set_endpoints(arguments, options->endpoints) == 0);
        settings->endpoints_origin = xasprintf("The endpoints are set in %s:%u.",
                                               options->endpoints_file, options->endpoints_line);
        arguments->endpoints_file = options->endpoints_file;
        arguments->login.follows_members = true;
        arguments->endpoints_origin = settings->endpoints_origin;
    } else if (settings->is_of_machine) {
        apply_local_route(settings, arguments, needs_tcp);
    }
    return 0;
}

void client_settings_deinit(struct settings *settings) {
    client_options_deinit(&settings->options);
    free(settings->node);
    free(settings->members_file);
    free(settings->node_needing_certificate);
    free(settings->endpoints_origin);
}
