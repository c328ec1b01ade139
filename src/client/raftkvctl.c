/*
 * client: raftkvctl turns a command line into requests, sends them to a node and shows the
 * responses. The node decides what a request means. Each folder uses only those below it:
 *
 *   commands
 *   lock, certificates
 *   core, dbus
 *   transport
 *   input, output, job
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/version.h"
#include "client/certificates/certificate.h"
#include "client/commands/commands.h"
#include "client/core/option_rules.h"
#include "client/dbus/bus.h"
#include "client/output/safe_stream.h"

/* Standard error without escaping, for the progress line. */
static FILE *raw_stderr;

static int run_help(const struct arguments *arguments) {
    const char *name = arguments->positional_count > 0 ? arguments->positional[0] : NULL;
    const struct command *command = name ? command_find(commands, name) : NULL;

    if (name && !command) {
        fprintf(stderr, "raftkvctl: Unknown command \"%s\". See \"raftkvctl help\".\n", name);
        return EXIT_STATUS_USAGE;
    }
    help_print(stdout, commands, command);
    return 0;
}

/* The others read files. */
static bool asks_a_node(const struct command *command) {
    return command->run != run_check && command->run != run_certificate;
}

/* Returns an exit status. */
static int read_password(struct arguments *arguments) {
    struct login *login = &arguments->login;

    if (!login->user || !asks_a_node(arguments->command))
        return 0;
    if (login_check_user_name(login->user, "--password-file", stderr) < 0)
        return EXIT_STATUS_USAGE;
    login->password = password_read(arguments->password_file, login->user, stderr);
    return login->password ? 0 : EXIT_STATUS_LOCAL;
}

static int run(const struct arguments *arguments) {
    uint64_t deadline = transport_now() + arguments->timeout_ms;
    struct session session = {
        .arguments = arguments, .output = output_standard(arguments->json), .errors = stderr};
    int status;

    session.output.over_bus = arguments->bus != NULL;
    if (arguments->bus)
        session.transport = transport_bus_new(arguments->bus, arguments->node, deadline);
    else
        session.transport = transport_tcp_new((const char *const *)arguments->endpoints,
                                              arguments->endpoints_count, deadline);
    session.transport->login = &arguments->login;
    if (isatty(STDERR_FILENO) == 1) {
        session.progress.file = raw_stderr;
        session.transport->progress = progress_line_show;
        session.transport->progress_data = &session.progress;
    }
    status = arguments->command->run(&session, arguments);
    transport_free(session.transport);
    return status;
}

static int dispatch(struct arguments *arguments) {
    int status;

    if (arguments->version) {
        printf("raftkvctl %s\n", raftkv_version);
        return 0;
    }
    if (arguments->help) {
        help_print(stdout, commands, arguments->command);
        return 0;
    }
    if (!arguments->command->run)
        return run_help(arguments);
    if (option_rules_check(arguments, stderr) < 0)
        return EXIT_STATUS_USAGE;
    status = read_password(arguments);
    return status != 0 ? status : run(arguments);
}

static void restore_stderr(void) {
    fclose(stderr);
    stderr = raw_stderr;
}

int main(int argc, char **argv) {
    struct arguments arguments;
    int status = EXIT_STATUS_USAGE;

    raw_stderr = stderr;
    stderr = safe_stream_open(raw_stderr); /* glibc allows this assignment */
    atexit(restore_stderr);
    if (login_check_options(argv, stderr) < 0)
        return EXIT_STATUS_USAGE;
    if (arguments_parse(&arguments, argc, argv, commands) == 0)
        status = dispatch(&arguments);
    arguments_deinit(&arguments);
    if ((fflush(stdout) != 0 || ferror(stdout)) && status == 0) {
        fprintf(stderr, "raftkvctl: standard output: %s\n", strerror(errno));
        return EXIT_STATUS_LOCAL;
    }
    return status;
}
