/*
 * client: raftkvctl turns a command line into requests, sends them to a node and shows the
 * responses. The node decides what a request means. Each folder uses only those below it:
 *
 *   commands
 *   setup, backup, singleton
 *   lock
 *   certificates, compare, etcd, settings
 *   core
 *   dbus, grpc
 *   transport
 *   input, job
 *   output
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/memory.h"
#include "base/version.h"
#include "client/certificates/certificate.h"
#include "client/certificates/local_admin.h"
#include "client/certificates/new_authority.h"
#include "client/certificates/renewal.h"
#include "client/commands/commands.h"
#include "client/core/endpoints_file.h"
#include "client/core/help.h"
#include "client/core/option_rules.h"
#include "client/core/point.h"
#include "client/output/safe_stream.h"
#include "client/settings/settings.h"
#include "tls/user.h"

enum { PROBE_TIMEOUT_MS = 500, MEMBERS_TIMEOUT_MS = 1000 };

/* Standard error without escaping. */
static FILE *raw_stderr;

static void update_endpoints(const struct arguments *arguments, struct transport *transport) {
    struct failure ignored; /* the command has succeeded, and the file may be read-only */

    transport->progress = NULL;
    transport_set_deadline(transport, transport_now() + MEMBERS_TIMEOUT_MS);
    endpoints_file_update(arguments, transport, true, &ignored);
}

/* For a command of root that keeps running without a certificate in a file. D-Bus would tie it to the
 * local node, and no renewal service saves the members for its next start. */
static void prepare_for_failover(struct arguments *arguments) {
    struct transport *transport;

    if (arguments->bus)
        local_admin_leave_bus(arguments);
    transport = new_transport(arguments);
    update_endpoints(arguments, transport);
    transport_free(transport);
}

/* Returns an exit status. */
static int configure(struct invocation *invocation, struct settings *settings,
                     struct arguments *arguments) {
    bool needs_tcp = arguments->flags & COMMAND_NEEDS_TCP;
    bool keeps_running = arguments->flags & COMMAND_KEEPS_RUNNING;
    int status;

    if (arguments->flags & COMMAND_TLS_FILES)
        return settings_load(invocation, settings, true);
    if (arguments->bus || (arguments->flags & COMMAND_LOCAL))
        return 0;
    status = settings_load(invocation, settings, false);
    if (status != 0)
        return status;
    /* A command that keeps running must outlast the nodes that it was given. */
    arguments->login.follows_members = keeps_running;
    status = settings_apply(invocation, settings, arguments, needs_tcp);
    if (needs_tcp || (arguments->login.follows_members && arguments->members_file))
        local_admin_enable(arguments);
    if (keeps_running && arguments->login.certify && arguments->members_file)
        prepare_for_failover(arguments);
    return status;
}

/* Returns an exit status. */
static int read_password(struct invocation *invocation, struct arguments *arguments) {
    struct login *login = &arguments->login;

    if (!login->user && arguments->given[OPTION_PASSWORD_FILE] && !arguments->given[OPTION_BUS])
        return fail_usage(invocation, "--password-file requires --user=NAME.");
    if (!login->user || (arguments->flags & COMMAND_LOCAL))
        return 0;
    return invocation_read_password(invocation, login->user, arguments->password_file,
                                    &login->password);
}

static bool knows_leader(const Raftkv__V1__StatusResponse *status) {
    /* D-Bus reports the node only as one of the members. */
    for (size_t i = 0; i < status->n_members; i++)
        if (strcmp(status->members[i]->name, status->self->name) == 0)
            return *status->members[i]->leader;
    return *status->self->leader;
}

/* A node does not report why a request is waiting, so ask on a second connection. Status
 * needs no authorization, so it never opens a polkit dialog. */
static const char *probe_leader(void *transport) {
    _cleanup_(response_free) Response *response = NULL;
    struct failure failure = {0};
    int r;

    transport_set_deadline(transport, transport_now() + PROBE_TIMEOUT_MS);
    r = transport_get_status(transport, false, &response, &failure);
    if (r == 0 && response->status->self && !knows_leader(response->status))
        r = ERROR_NO_LEADER;
    return r == ERROR_NO_LEADER ? "waiting for a leader" : NULL;
}

static int run(struct invocation *invocation, struct arguments *arguments) {
    struct transport *probe = NULL;
    int status;

    invocation->output.over_bus = arguments->bus != NULL;
    if (arguments->full)
        invocation->output.line_width = 0;
    invocation->transport = new_transport(arguments);
    if (progress_is_enabled())
        invocation->transport->progress = progress_show_operation;
    if (progress_is_enabled() && !arguments->stale) {
        probe = new_transport(arguments);
        progress_set_probe(probe_leader, probe);
    }
    status = points_resolve(invocation, arguments);
    if (status == 0)
        status = arguments->command->run(invocation, arguments);
    progress_end();
    transport_free(probe);
    if (status == 0 && (arguments->endpoints_file || arguments->members_file))
        update_endpoints(arguments, invocation->transport);
    if (status == 0 && arguments->endpoints_file)
        renewal_follow_rotation(arguments, invocation->transport);
    transport_free(invocation->transport);
    if (status == 0 && !(arguments->flags & COMMAND_LOCAL))
        renewal_run_if_due(arguments);
    return status;
}

/* The certificate's directory has the settings, and the certificate identifies the user. */
static int run_renewal(struct invocation *invocation, struct settings *settings,
                       struct arguments *arguments) {
    int status = renewal_prepare(invocation, arguments);

    client_settings_deinit(settings);
    *settings = (struct settings){0};
    if (status == 0 && !arguments->bus)
        status = settings_load(invocation, settings, false);
    if (status == 0 && !arguments->bus)
        status = settings_apply(invocation, settings, arguments, true);
    return status != 0 ? status : renewal_run(invocation, arguments);
}

static void take_local_authority(void) {
    _cleanup_free_ char *directory = tls_directory_of_user();

    if (directory)
        new_authority_take_local(directory);
}

static int dispatch(struct invocation *invocation, struct settings *settings,
                    struct arguments *arguments) {
    int status;

    if (arguments->version) {
        printf("raftkvctl %s\n", raftkv_version);
        return 0;
    }
    if (arguments->help) {
        help_print(stdout, commands, arguments->command);
        return 0;
    }
    if (option_rules_check(arguments, stderr) < 0)
        return EXIT_STATUS_USAGE;
    invocation->output = output_standard(arguments->json);
    if (!(arguments->flags & COMMAND_LOCAL))
        take_local_authority();
    status = configure(invocation, settings, arguments);
    if (status == 0 && arguments->command->run == run_certificate_renew && renewal_needs_node(arguments))
        return run_renewal(invocation, settings, arguments);
    if (status == 0)
        status = read_password(invocation, arguments);
    return status != 0 ? status : run(invocation, arguments);
}

static void restore_stderr(void) {
    fclose(stderr);
    stderr = raw_stderr;
}

int main(int argc, char **argv) {
    _cleanup_(client_settings_deinit) struct settings settings = {0};
    struct arguments arguments = {0};
    struct invocation invocation = {.arguments = &arguments};
    struct failure failure;
    int status = EXIT_STATUS_USAGE;

    progress_init();
    raw_stderr = stderr;
    stderr = safe_stream_open(raw_stderr); /* glibc allows this assignment */
    atexit(restore_stderr);
    if (login_check_options(argv, &failure) != 0)
        status = fail_usage(&invocation, "%s", failure.message);
    else if (command_arguments_parse(&arguments, argc, argv, commands) == 0)
        status = dispatch(&invocation, &settings, &arguments);
    if (status == 0 && (fflush(stdout) != 0 || ferror(stdout)))
        status = fail_local(&invocation, "standard output: %s", strerror(errno));
    command_failure_print(&invocation.failure, stderr);
    arguments_deinit(&arguments);
    return status;
}
