/*
 * bug-report: writes what a maintainer needs into one text file, which its sender can read first.
 *
 * No part reads a key, a TLS file, a password file or the environment, and configuration files are
 * parsed instead of copied. Because a secret may have been pasted into a name or a setting, all
 * text also passes through secrets_redact().
 */
#include <errno.h>
#include <openssl/crypto.h>
#include <stdcountof.h>
#include <sys/utsname.h>
#include <time.h>

#include "base/check.h"
#include "base/file.h"
#include "base/moment.h"
#include "base/starts_with.h"
#include "base/version.h"
#include "raftkvctl/commands/commands.h"
#include "raftkvctl/input/node_journal.h"
#include "raftkvctl/input/node_settings.h"
#include "raftkvctl/output/json.h"
#include "raftkvctl/output/safe_stream.h"
#include "raftkvctl/output/secrets.h"
#include "raftkvctl/process/command.h"
#include "raftkvctl/setup/program.h"

#define DISCLOSURE                                                                           \
    "It holds no values, private keys, passwords or tokens. It can name keys, users, hosts " \
    "and\naddresses, so read it before you send it.\n"
#define RUN_ON_NODE "run this as root on a node's machine"

enum { OS_RELEASE_MAX = 64 * 1024 };

struct part {
    const char *name, *summary;
    /* Prints the part. Returns NULL, or why it is missing or incomplete. */
    const char *(*print)(struct invocation *invocation, FILE *file);
};

/* ---- this machine ---- */

static void print_system(FILE *file) {
    _cleanup_(buffer_deinit) struct buffer release = BUFFER_NULL;
    struct utsname system;

    check(uname(&system) == 0);
    fprintf(file, "%s %s %s on %s\n", system.sysname, system.release, system.machine,
            system.nodename);
    if (file_load("/etc/os-release", 0, OS_RELEASE_MAX, &release) < 0)
        return;
    for (char *rest = (char *)release.data, *line; (line = strsep(&rest, "\n"));)
        if (starts_with(line, "PRETTY_NAME="))
            fprintf(file, "%s\n", strchr(line, '=') + 1);
}

static const char *print_versions(struct invocation *invocation, FILE *file) {
    _cleanup_free_ char *daemon = nullptr;
    struct job_command command = {
        .input = -1, .timeout_ms = invocation->arguments->timeout_ms, .captures_output = true};
    struct job_outcome outcome;

    print_system(file);
    fprintf(file, "raftkvctl %s\n%s\n", raftkv_version, OpenSSL_version(OPENSSL_VERSION));
    if (program_find_daemon(&(struct task){}, &daemon) != 0)
        return nullptr;
    command.words = (char *[]){daemon, (char[]){"--version"}, nullptr};
    if (job_command_run(&command, &outcome) < 0)
        return "raftkvd cannot be started";
    fwrite(outcome.output, 1, outcome.output_size, file);
    return outcome.wait_status != 0 || outcome.timed_out ? "raftkvd --version failed" : nullptr;
}

static const char *print_settings(struct invocation *, FILE *file) {
    const int r = node_settings_print(file);

    if (r < 0)
        return "a file cannot be read; " RUN_ON_NODE;
    return r == 0 ? "no node is configured in " CONFIG_DIRECTORY : nullptr;
}

static const char *print_journal(struct invocation *, FILE *file) {
    const int r = node_journal_print(file);

    if (r < 0)
        return strerror(-r);
    return r == 0 ? "no entry of a node is readable; " RUN_ON_NODE : nullptr;
}

/* ---- the node ---- */

/* Prints what a command would show on a terminal, with its messages. Returns its exit status. */
static int print_command(struct invocation *invocation, FILE *file, const char *name, bool json) {
    struct arguments arguments = *invocation->arguments;
    struct invocation inner = {
        .arguments = &arguments,
        .route = invocation->route,
        .transport = invocation->transport,
        .output = {.file = file, .json = json, .terminal = !json},
    };
    FILE *errors = stderr;
    int status;

    arguments.command = command_find(commands, name);
    arguments.positional_count = 0;
    arguments.json = json;
    invocation_restart_timeout(&inner);
    stderr = file;
    status = arguments.command->run(&inner, &arguments);
    progress_end();
    inner.failure.tls = &invocation->route->login.tls;
    command_failure_print(&inner.failure, file);
    stderr = errors;
    return status;
}

static const char request_failed[] = "the request failed; the report has the error";

static const char *print_status(struct invocation *invocation, FILE *file) {
    return print_command(invocation, file, "status", false) == 0 &&
                   print_command(invocation, file, "status", true) == 0
               ? nullptr
               : request_failed;
}

/* A failure is a verdict too. */
static const char *print_health(struct invocation *invocation, FILE *file) {
    const int status = print_command(invocation, file, "health", false);

    fprintf(file, "Exit status: %d\n", status);
    return nullptr;
}

static const char *print_metrics(struct invocation *invocation, FILE *file) {
    return print_command(invocation, file, "metrics", false) == 0 ? nullptr : request_failed;
}

/* ---- the whole ---- */

static const struct part parts[] = {
    {"versions", "of the system, the installed programs and their libraries", print_versions},
    {"status", "of all members", print_status},
    {"health", "of the cluster", print_health},
    {"settings", "of this machine's nodes", print_settings},
    {"metrics", "of the node that has answered", print_metrics},
    {"journal", "the latest entries of this machine's nodes", print_journal},
};

/* Returns the text of the report (malloc'd), and stores in `problems` what each part lacks. */
static char *collect(struct invocation *invocation, const char *problems[static countof(parts)]) {
    _cleanup_free_ char *text = nullptr;
    size_t size;
    FILE *memory = open_memstream(&text, &size), *file;

    check(memory);
    file = safe_stream_open(memory);
    fprintf(file, "Report from \"raftkvctl bug-report\", %s\n" DISCLOSURE,
            moment_format_utc(time(nullptr)).text);
    for (size_t i = 0; i < countof(parts); i++) {
        fprintf(file, "\n==== %s ====\n", parts[i].name);
        problems[i] = parts[i].print(invocation, file);
        if (problems[i])
            fprintf(file, "Incomplete: %s.\n", problems[i]);
    }
    check(fclose(file) == 0 && fclose(memory) == 0);
    return secrets_redact(text);
}

static void list_parts(const struct output *output, const char *path,
                       const char *const problems[static countof(parts)]) {
    struct json_object *object, *array;

    if (!output->json) {
        fputs("The report has these parts:\n", output->file);
        for (size_t i = 0; i < countof(parts); i++)
            fprintf(output->file, "  %-10s%s\n", parts[i].name,
                    problems[i] ? "(incomplete)" : parts[i].summary);
        fputs(DISCLOSURE, output->file);
        fflush(output->file);
        return;
    }
    object = json_object_new_object();
    json_add_string(object, "file", path);
    array = json_add_array(object, "parts");
    for (size_t i = 0; i < countof(parts); i++) {
        struct json_object *part = json_object_new_object();

        json_add_string(part, "name", parts[i].name);
        json_add_string(part, "problem", problems[i] ?: "");
        json_object_array_add(array, part);
    }
    json_print(output, object);
}

int run_bug_report(struct invocation *invocation, const struct arguments *arguments) {
    const char *path = arguments->positional[0], *problems[countof(parts)];
    _cleanup_free_ char *text = collect(invocation, problems);
    struct output listing = invocation->output;
    int r = 0;

    if (strcmp(path, "-") == 0) {
        fputs(text, invocation->output.file);
        fflush(invocation->output.file);
        listing.file = stderr;
    } else {
        r = file_save(path, text_bytes(text),
                      &(struct file_options){.mode = 0600, .exclusive = true});
    }
    if (r == -EEXIST)
        return fail_local(invocation, "%s exists. Remove it, or name another file.", path);
    if (r < 0)
        return fail_local(invocation, "Cannot write %s: %s.", path, strerror(-r));
    list_parts(&listing, path, problems);
    for (size_t i = 0; i < countof(parts); i++)
        if (problems[i])
            shortfall("The part \"%s\" is incomplete: %s.", parts[i].name, problems[i]);
    return 0;
}
