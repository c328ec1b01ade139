#include "raftkvctl/routing/routing.h"

#include <string.h>
#include <syslog.h>
#include <unistd.h>

#include "base/environment.h"
#include "base/memory.h"
#include "cluster/saved_endpoints.h"
#include "raftkvctl/core/hints.h"
#include "raftkvctl/routing/local_admin.h"
#include "raftkvctl/routing/local_route.h"
#include "raftkvctl/routing/named_route.h"
#include "raftkvctl/routing/own_target.h"
#include "raftkvctl/routing/parent_route.h"
#include "tls/user.h"

static void report(void *, int priority, const char *file, unsigned line, const char *message) {
    const char *severity = priority == LOG_WARNING ? "warning: " : "";

    if (line)
        notice("%s%s:%u: %s", severity, file, line, message);
    else
        notice("%s%s: %s", severity, file, message);
}

/* Takes the TLS directory from the configuration files. `writes_tls` is set for a command that
 * creates TLS files for the user, which must not go to the machine's directory. */
static void choose_tls(struct route *route, bool writes_tls) {
    const struct client_options *settings = &route->settings;

    if (!client_options_tls(settings, route->login.tls.environment, route->config) ||
        tls_choice_is_made(&route->login.tls))
        return;
    /* The client.conf from join names the default directory. Ignore that setting if root's
     * certificate there is revoked or not valid yet. */
    if (!route->config && local_admin_find_defect(settings->tls))
        return;
    if (!settings->tls_is_of_machine || !writes_tls)
        route->login.tls.directory = settings->tls;
}

/* Reads the configuration files into the route, and returns the result of client_options_load().
 * After an error, the route is set up as if no file existed. */
static int apply_files(struct arguments *arguments, struct route *route, option_report reporter) {
    int r = 0;

    parent_route_choose_files(arguments, route);
    route->config = arguments->config;
    if (!route->config || strcmp(route->config, CONFIG_NONE) != 0)
        r = client_options_load(&route->settings, arguments->environment, route->config, reporter,
                                NULL);
    parent_route_drop_overridden(arguments, route);
    route->selects_no_user = arguments->selects_no_user;
    route->login.tls = arguments->tls;
    choose_tls(route, arguments->flags & COMMAND_TLS_FILES);
    return r;
}

static int read_files(struct invocation *invocation, struct arguments *arguments,
                      struct route *route) {
    int r;

    if ((arguments->cert || arguments->key) && !arguments->tls.certificate != !arguments->tls.key)
        return fail_usage(invocation, "--cert and --key must be given together.");
    r = apply_files(arguments, route, report);
    if (r == ERROR_UNAVAILABLE)
        /* Not EXIT_STATUS_USAGE, because systemd does not restart raftkv's units after that
         * status. */
        return EXIT_STATUS_LOCAL;
    return r == 0 ? 0 : EXIT_STATUS_USAGE;
}

static int require_user(struct invocation *invocation, const struct arguments *arguments) {
    if (!arguments->user && arguments->given[OPTION_PASSWORD_FILE] && !arguments->bus)
        return fail_usage(invocation, "--password-file requires --user=NAME.");
    return 0;
}

static int choose_user(struct invocation *invocation, const struct arguments *arguments,
                       struct route *route) {
    const struct client_options *settings = &route->settings;
    const char *user = route->selects_no_user ? NULL : arguments->user ?: settings->user;
    struct failure failure = {0};

    route->login.user = user;
    route->password_file = arguments->password_file;
    if (!user)
        return require_user(invocation, arguments);
    if (!route->password_file &&
        client_options_password_file(settings, user, &route->password_file, &failure) != 0)
        return fail_local(invocation, "%s", failure.message);
    if (!route->password_file && arguments->no_ask_password)
        return fail_usage(invocation, "With --no-ask-password, a login needs --password-file.");
    return invocation_read_password(invocation, user, route->password_file, &route->login.password);
}

/* Extends route->endpoints with the members' addresses that a parent raftkvctl has passed on. For a
 * command that is about one particular node, this happens only if none of the command's endpoints
 * is a member. */
static void add_inherited_members(struct route *route, unsigned flags) {
    _cleanup_free_ char *members = inherited_members_read();

    if ((flags & COMMAND_ANY_MEMBER) || !endpoint_lists_overlap(route->endpoints, members))
        endpoint_list_merge(&route->endpoints, members);
}

static char *describe_default(const struct arguments *arguments) {
    _cleanup_free_ char *names = named_clusters_list(arguments->environment);

    if (names)
        return xasprintf("This is the default endpoint. Choose one of your clusters (%s) with "
                         "--cluster=.",
                         names);
    return xstrdup("This is the default endpoint. Choose another with --endpoints=, or in "
                   "raftkv-client.conf(5).");
}

static void choose_endpoints(const struct arguments *arguments, struct route *route) {
    const struct client_options *settings = &route->settings;

    route->login.follows_members = arguments->flags & COMMAND_KEEPS_RUNNING;
    if (arguments->given[OPTION_ENDPOINTS]) {
        route->endpoints = xstrdup(arguments->endpoints);
    } else if (arguments->endpoints) {
        route->endpoints = xstrdup(arguments->endpoints);
        route->origin = xstrdup("The endpoints are set in $RAFTKV_ENDPOINTS.");
        add_inherited_members(route, arguments->flags);
    } else if (settings->endpoints) {
        endpoint_list_merge(&route->endpoints, settings->endpoints);
        route->origin = xasprintf("The endpoints are set in %s:%u.", settings->endpoints_file,
                                  settings->endpoints_line);
        route->endpoints_file = settings->endpoints_file;
        route->login.follows_members = true;
    } else {
        route->endpoints = xstrdup(ENDPOINT_DEFAULT);
        route->origin = describe_default(arguments);
        route->is_local = !route->config;
    }
}

/* Reads the client.conf in the TLS directory. If the route has the default endpoint (`is_default`),
 * the file's endpoints are appended, as in libraftkv. The default endpoint stays first, because it
 * may be a tunnel. If the route's endpoints come from any other source, nothing is appended,
 * because they may be for another cluster with the same CA. */
static void consider_file_beside_tls(const char *directory, struct route *route, bool is_default) {
    _cleanup_free_ char *file = xasprintf("%s/" CONFIG_CLIENT_FILE, directory);
    _cleanup_(client_options_deinit) struct client_options beside = {0};

    if (strcmp(directory, TLS_OF_NOBODY) == 0 ||
        client_options_load(&beside, OWN_ENVIRONMENT, file, config_ignore_report, NULL) != 0 ||
        !beside.endpoints)
        return;
    if (is_default) {
        endpoint_list_merge(&route->endpoints, beside.endpoints);
        free(route->origin);
        route->origin = xasprintf("The endpoints are the default one and those in %s.", file);
    } else if (!endpoint_lists_overlap(route->endpoints, beside.endpoints)) {
        route->unused_file = TAKE(file);
    }
}

static void review_own_certificate(const struct route *route) {
    _cleanup_free_ char *directory = tls_directory_of_user(&route->login.tls);
    const char *defect;

    local_admin_renew_early(directory);
    defect = local_admin_find_defect(directory);
    if (defect)
        warning("Root's certificate %s. To replace it, run " REPLACE_ADMIN_CERTIFICATE ".", defect);
}

static int resolve_local_command(struct invocation *invocation, struct arguments *arguments,
                                 struct route *route) {
    int status = require_user(invocation, arguments);

    if (status == 0 && (arguments->flags & COMMAND_TLS_FILES))
        status = read_files(invocation, arguments, route);
    if (status == 0 && (arguments->flags & (COMMAND_OWN_CLUSTER | COMMAND_OWN_FILES)))
        status = own_target_check(invocation, arguments);
    return status;
}

static int resolve(struct invocation *invocation, struct arguments *arguments,
                   struct route *route) {
    bool is_default = false;
    int status;

    route->config = arguments->config;
    route->login.tls = arguments->tls;
    route->login.never_prompts = arguments->no_ask_password;
    if (arguments->flags & COMMAND_LOCAL)
        return resolve_local_command(invocation, arguments, route);
    if (arguments->bus) {
        route->bus = arguments->bus;
        route->node = xstrdup(arguments->node);
        return 0;
    }
    status = read_files(invocation, arguments, route);
    /* A command that renews a certificate does not log in with a user name, because only the
     * certificate itself can prove the caller's identity. */
    if (status == 0 && !(arguments->flags & COMMAND_TLS_FILES))
        status = choose_user(invocation, arguments, route);
    if (status != 0)
        return status;
    review_own_certificate(route);
    choose_endpoints(arguments, route);
    if (route->is_local)
        is_default = !local_route_find(arguments, route);
    else
        local_route_certify(arguments, route);
    if (arguments->tls.directory && !arguments->config && !arguments->endpoints)
        consider_file_beside_tls(arguments->tls.directory, route, is_default);
    return 0;
}

int route_resolve(struct invocation *invocation, const struct arguments *arguments,
                  struct route *route) {
    /* Use a copy, because resolve() clears the inherited settings that do not apply. */
    struct arguments effective = *arguments;
    int status = resolve(invocation, &effective, route);

    named_route_find_name(arguments, route);
    return status;
}

void route_predict(char *const *environment, struct route *route) {
    _cleanup_(arguments_deinit) struct arguments arguments = {0};
    struct arguments effective;
    struct failure ignored;

    arguments_read_variables(&arguments, environment);
    /* After an error, the route is set up as if no cluster were named. */
    (void)named_route_select(&arguments, &ignored);
    effective = arguments;
    (void)apply_files(&effective, route, config_ignore_report);
    if (effective.endpoints || route->settings.endpoints)
        choose_endpoints(&effective, route);
    route->named = arguments.named; /* the route points into it */
    arguments.named = (struct named_cluster){0};
}
