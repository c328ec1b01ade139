/*
 * raftkvctl: turns a command line into requests, sends them to a node and shows the
 * responses. The node decides what a request means. Each folder uses only those below it:
 *
 *   commands
 *   edit, rotation
 *   setup
 *   backup, bulk, proxy, pull, singleton
 *   lock, rollout
 *   certificates
 *   compare
 *   etcd, routing
 *   core
 *   dbus, grpc
 *   transport
 *   input, process
 *   output
 */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/environment.h"
#include "base/memory.h"
#include "base/version.h"
#include "config/client_options.h"
#include "raftkvctl/backup/backup.h"
#include "raftkvctl/certificates/new_authority.h"
#include "raftkvctl/certificates/renewal.h"
#include "raftkvctl/commands/commands.h"
#include "raftkvctl/core/endpoints_file.h"
#include "raftkvctl/core/help.h"
#include "raftkvctl/core/option_rules.h"
#include "raftkvctl/core/point.h"
#include "raftkvctl/output/cluster_name.h"
#include "raftkvctl/output/safe_stream.h"
#include "raftkvctl/output/secrets.h"
#include "raftkvctl/output/suggestion.h"
#include "raftkvctl/process/pager.h"
#include "raftkvctl/pull/unit_settings.h"
#include "raftkvctl/routing/named_route.h"
#include "raftkvctl/routing/routing.h"
#include "tls/usable.h"
#include "tls/user.h"

enum { PROBE_TIMEOUT_MS = 500, MEMBERS_TIMEOUT_MS = 1000 };

/* Standard error without escaping. */
static FILE *raw_stderr;

static void save_members(const struct route *route, struct transport *transport) {
    struct failure ignored; /* the file may be read-only */

    transport_set_deadline(transport, transport_now() + MEMBERS_TIMEOUT_MS);
    (void)endpoints_file_update(route, transport, true, &ignored);
}

/* Root without a certificate has no renewal service, which would save the members for the next
 * start of a command that never ends. */
static void save_members_early(const struct route *route) {
    struct transport *transport = route_connect(route, 0);

    save_members(route, transport);
    transport_free(transport);
}

/* After a successful command: keeps the caller's endpoints, CAs and certificate current. */
static void maintain_files(const struct invocation *invocation) {
    const struct route *route = invocation->route;

    invocation->transport->progress = NULL;
    invocation->transport->is_strict = false;
    save_members(route, invocation->transport);
    /* Root on a member has taken the new CA from the node's files. */
    if (!route->login.certify && !(route->is_local && geteuid() == 0))
        renewal_follow_rotation(invocation, invocation->transport);
    renewal_run_if_due(route, route->bus ? 0 : transport_tcp_round_trip(invocation->transport));
}

/* A node does not report why a request is waiting, so ask on a second connection. Status
 * needs no authorization, so it never opens a polkit dialog. */
static const char *probe_leader(void *transport) {
    _cleanup_(response_free) Response *response = NULL;
    struct failure failure = {0};
    int r;

    transport_set_deadline(transport, transport_now() + PROBE_TIMEOUT_MS);
    r = transport_get_status(transport, false, &response, &failure);
    if (r == 0 && response->status->self && !*response->status->self->leader)
        r = ERROR_NO_LEADER;
    return r == ERROR_NO_LEADER ? "waiting for a leader" : NULL;
}

static int run_connected(struct invocation *invocation, struct arguments *arguments) {
    const struct route *route = invocation->route;
    struct transport *probe = NULL;
    int status;

    if ((arguments->flags & COMMAND_KEEPS_RUNNING) && route->login.certify)
        save_members_early(route);
    invocation->output.over_bus = route->bus != NULL;
    if (arguments->full)
        invocation->output.line_width = 0;
    invocation->transport = route_connect(route, arguments->timeout_ms);
    invocation->transport->is_strict = arguments->timeout_given;
    if (progress_is_enabled())
        invocation->transport->progress = progress_show_operation;
    if (progress_is_enabled() && !arguments->stale) {
        probe = route_connect(route, arguments->timeout_ms);
        probe->is_strict = true;
        progress_set_probe(probe_leader, probe);
    }
    status = points_resolve(invocation, arguments);
    if (status == 0)
        status = arguments->command->run(invocation, arguments);
    progress_end();
    transport_free(probe);
    if (status == 0)
        maintain_files(invocation);
    transport_free(invocation->transport);
    return status;
}

static void take_local_authority(const struct arguments *arguments) {
    _cleanup_free_ char *directory = tls_directory_of_user(&arguments->tls);

    if (directory)
        new_authority_take_local(directory);
}

/* Whether the command needs OpenSSL even without TLS. The others do not pay for starting it. */
static bool needs_openssl(const struct arguments *arguments) {
    enum command_group group = arguments->command->group;

    return group == GROUP_SETUP || group == GROUP_ACCESS || group == GROUP_BACKUP ||
           (arguments->flags & COMMAND_HASHES);
}

/* Whether $HOME or $XDG_CONFIG_HOME selects other settings than the account's own. */
static bool has_settings_of_other_home(const struct arguments *arguments) {
    _cleanup_free_ char *home = home_directory((char *[]){NULL});
    _cleanup_free_ char *usual = xasprintf("%s/.config/raftkv/" CONFIG_CLIENT_FILE, home ?: "");
    _cleanup_free_ char *used = client_options_file_of_user(OWN_ENVIRONMENT);

    if (arguments->cluster || arguments->source_cluster)
        return strcmp(environment_value("HOME") ?: home ?: "", home ?: "") != 0;
    return used && strcmp(used, usual) != 0 &&
           (access(used, F_OK) == 0 || access(usual, F_OK) == 0);
}

static void keep_route_in_suggestions(const struct arguments *arguments) {
    static const char *const variables[] = {
        "RAFTKV_CONFIG",        "RAFTKV_ENDPOINTS",       "RAFTKV_TLS",
        TLS_VARIABLE_AUTHORITY, TLS_VARIABLE_CERTIFICATE, TLS_VARIABLE_KEY_FILE,
        "RAFTKV_USER",          "RAFTKV_PASSWORD_FILE",
    };
    const struct {
        enum option_id id;
        const char *value;
    } options[] = {
        {OPTION_CONFIG, arguments->config}, {OPTION_ENDPOINTS, arguments->endpoints},
        {OPTION_BUS, arguments->bus},       {OPTION_NODE, arguments->node},
        {OPTION_CACERT, arguments->cacert}, {OPTION_CERT, arguments->cert},
        {OPTION_KEY, arguments->key},       {OPTION_USER, arguments->user},
        {OPTION_PASSWORD_FILE, arguments->password_file},
    };

    for (size_t i = 0; i < sizeof options / sizeof *options; i++)
        if (arguments->given[options[i].id])
            suggestion_keep_option(option_name(options[i].id), options[i].value);
    suggestion_keep_option(option_name(OPTION_CLUSTER), arguments->cluster);
    /* These variables do not apply to a named cluster. */
    for (size_t i = 0; !arguments->cluster && i < sizeof variables / sizeof *variables; i++)
        suggestion_keep_variable(variables[i]);
    if (has_settings_of_other_home(arguments)) {
        suggestion_keep_variable("HOME");
        suggestion_keep_variable("XDG_CONFIG_HOME");
    }
}

static bool command_connects(const char *words) {
    _cleanup_free_ char *copy = xstrdup(words);
    char *rest = copy;
    const struct command *command = command_find(commands, strsep(&rest, " ")), *action;

    if (!command)
        return false;
    action = rest ? command_find_action(command, strsep(&rest, " ")) : NULL;
    return !((action ?: command)->flags & COMMAND_LOCAL);
}

static bool is_paged(const struct arguments *arguments) {
    if (arguments->no_pager || arguments->raw)
        return false;
    return arguments->help || arguments->dry_run || (arguments->flags & COMMAND_PAGED);
}

static int dispatch(struct invocation *invocation, struct arguments *arguments,
                    struct route *route) {
    struct failure failure;
    int status;

    if (arguments->version) {
        printf("raftkvctl %s\n", raftkv_version);
        return 0;
    }
    if (is_paged(arguments))
        pager_open();
    if (arguments->help) {
        help_print(stdout, commands, arguments->command);
        return 0;
    }
    if (option_rules_check(arguments, stderr) < 0)
        return EXIT_STATUS_USAGE;
    if (needs_openssl(arguments) && openssl_check_usable(&failure) != 0)
        return fail_local(invocation, "%s", failure.message);
    status = arguments->settings ? pull_settings_apply(invocation, arguments) : 0;
    if (status != 0)
        return status;
    invocation->output = output_standard(arguments->json);
    status = named_route_select(arguments, &failure);
    if (status != 0)
        return fail_status(invocation,
                           status == ERROR_UNAVAILABLE ? EXIT_STATUS_LOCAL : EXIT_STATUS_USAGE,
                           "%s", failure.message);
    cluster_name_set(arguments->cluster); /* for a password prompt */
    keep_route_in_suggestions(arguments);
    if (!(arguments->flags & COMMAND_LOCAL))
        take_local_authority(arguments);
    status = route_resolve(invocation, arguments, route);
    cluster_name_set(route->cluster);
    if (status != 0)
        return status;
    if (!(arguments->flags & COMMAND_LOCAL))
        return run_connected(invocation, arguments);
    status = arguments->command->run(invocation, arguments);
    progress_end();
    return status;
}

/* Prints the command's messages only if it fails, because they would damage its output. */
static int dispatch_quietly(struct invocation *invocation, struct arguments *arguments,
                            struct route *route) {
    _cleanup_free_ char *messages = NULL;
    size_t size;
    FILE *errors = stderr, *held = open_memstream(&messages, &size);
    int status;

    check(held);
    stderr = held;
    status = dispatch(invocation, arguments, route);
    stderr = errors;
    check(fclose(held) == 0);
    if (status != 0)
        fputs(messages, stderr);
    return status;
}

static void restore_stderr(void) {
    fclose(stderr);
    stderr = raw_stderr;
}

/* With stdio's 4 KiB, a long list would spend much of its time in system calls. */
static void enlarge_output_buffer(void) {
    static char buffer[64 * 1024];

    if (isatty(STDOUT_FILENO) != 1)
        setvbuf(stdout, buffer, _IOFBF, sizeof buffer);
}

int main(int argc, char **argv) {
    _cleanup_(route_deinit) struct route route = {0};
    struct arguments arguments = {0};
    struct invocation invocation = {.arguments = &arguments, .route = &route};
    struct failure failure;
    int status = EXIT_STATUS_USAGE;
    bool has_route_failed;

    progress_init();
    enlarge_output_buffer();
    secrets_init(argv);
    cluster_name_set_test(command_connects);
    raw_stderr = stderr;
    stderr = safe_stream_open(raw_stderr); /* glibc allows this assignment */
    atexit(restore_stderr);
    if (login_check_options(argv, &failure) != 0)
        status = fail_usage(&invocation, "%s", failure.message);
    else if (command_arguments_parse(&arguments, argc, argv, commands) == 0)
        status = backup_receives_messages(&arguments)
                     ? dispatch_quietly(&invocation, &arguments, &route)
                     : dispatch(&invocation, &arguments, &route);
    if (pager_close() < 0 && status == 0)
        status = fail_local(&invocation, "standard output: %s", strerror(EIO));
    errno = EIO; /* the cause of an earlier failure is not known any more */
    if (status == 0 && (fflush(stdout) != 0 || ferror(stdout)))
        status = fail_local(&invocation, "standard output: %s", strerror(errno));
    if (status == 0 && notice_has_shortfall)
        status = EXIT_STATUS_INCOMPLETE;
    has_route_failed =
        invocation.failure.code == ERROR_UNAUTHENTICATED || invocation.failure.unreachable;
    invocation.failure.tls = &route.login.tls;
    if (invocation.failure.unreachable && route.unused_file && !invocation.failure.advice)
        invocation.failure.advice = xasprintf(
            "raftkvctl: hint: For the endpoints that are saved in $RAFTKV_TLS, use --config=%s.\n",
            route.unused_file);
    command_failure_print(&invocation.failure, stderr);
    if (has_route_failed && route.doubt)
        notice("hint: %s", route.doubt);
    arguments_deinit(&arguments);
    signal(SIGCHLD, SIG_DFL); /* job_run() ignores it, but LeakSanitizer waits for a child */
    return status;
}
