#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "base/check.h"
#include "base/error.h"
#include "base/journal.h"
#include "base/memory.h"
#include "config/options.h"
#include "config/parser.h"
#include "daemon/arguments.h"
#include "daemon/ports/certificates.h"
#include "daemon/daemon.h"
#include "daemon/host/lanes.h"
#include "daemon/restart_check.h"
#include "daemon/source_record.h"
#include "daemon/stray.h"
#include "daemon/systemd/credentials.h"
#include "daemon/systemd/log_sink.h"
#include "daemon/systemd/notify.h"
#include "store/fs/files.h"
#include "store/fs/sync.h"
#include "daemon/tools/tools.h"
#include "tls/usable.h"
#include "daemon/temporary.h"

/* The fields are those that systemd itself uses for its files. */
static void report(void *data, int priority, const char *file, unsigned line, const char *message) {
    _cleanup_free_ char *file_field = xasprintf("CONFIG_FILE=%s", file);
    _cleanup_free_ char *line_field = line ? xasprintf("CONFIG_LINE=%u", line) : NULL;
    const char *const fields[] = {file_field, line_field, NULL};

    (void)data;
    if (line)
        journal_with(priority, fields, "%s:%u: %s", file, line, message);
    else
        journal_with(priority, fields, "%s: %s", file, message);
}

/* One line of --check-config, which could stand in a file. */
static void print_value(void *data, const struct option_key *key, const struct options *options,
                        const char *file, unsigned line) {
    char buffer[OPTION_VALUE_MAX];

    (void)data;
    if (key == option_keys || strcmp(key->section, key[-1].section) != 0)
        printf("[%s]\n", key->section);
    printf("%s=%s", key->name, option_value(options, key, buffer));
    if (file && line)
        printf("  ; %s:%u\n", file, line);
    else
        printf("  ; %s\n", file ?: "default");
}

static int check_configuration(const struct arguments *arguments, const char *file) {
    struct failure failure;
    struct options options;
    bool in_doubt;

    if (options_load_overridden(&options, arguments->name, file, arguments->overrides, report, NULL, print_value) != 0)
        return EX_CONFIG;
    if (source_record_check(&options, file, &in_doubt, &failure) != 0 ||
        certificates_check(&options, file, &failure) != 0) {
        journal(LOG_ERR, "%s", failure.message);
        return EX_CONFIG;
    }
    /* The name may be misspelled. A node that has run without a file must pass, for its reloads. */
    if (options.source == SOURCE_NONE && !options.overrides && in_doubt) {
        report(NULL, LOG_ERR, file, 0, "no such file, so there is nothing to check");
        return EX_CONFIG;
    }
    if (options.source == SOURCE_FILE)
        printf("%s: the configuration of %s is valid\n", file, options.name);
    else if (options.overrides)
        printf("The configuration of %s is valid\n", options.name);
    else
        printf("%s does not exist; %s uses %s\n", file, options.name,
               options.source == SOURCE_NONE ? "the defaults" : "its drop-ins, which have no errors");
    return EXIT_SUCCESS;
}

static int check_restart(const struct options *options, const char *file, pid_t node) {
    struct failure failure;

    if (restart_check(options, file, node, &failure) == 0)
        return EXIT_SUCCESS;
    journal(LOG_ERR, "%s", failure.message);
    return EX_CONFIG;
}

/* With EtcdLifecycle=yes, Name= may have changed since the node became a member. */
static void take_stored_name(struct options *options) {
    _cleanup_free_ char *identity = NULL;
    char name[MEMBER_NAME_MAX + 1];

    if (store_read_file(options->data_directory, DIRECTORY_IDENTITY, &identity) == 0 &&
        store_text_get(identity, "name", name, sizeof name) == 0)
        strcpy(options->name, name);
}

static int run_tool(const struct options *options, const struct arguments *arguments) {
    static int (*const tools[])(const struct tool_options *options) = {
        [WORK_VERIFY] = tools_verify,
        [WORK_RESTORE] = tools_restore,
        [WORK_RECOVER] = tools_recover,
        [WORK_SALVAGE] = tools_salvage,
    };
    int status = tools[arguments->work](&(struct tool_options){
        .name = options->name,
        .data_directory = options->data_directory,
        .advertise_peers = options->advertise_peers,
        .advertise_clients = options->advertise_clients,
        .signing_directory = options->signing_directory,
        .backup = arguments->backup,
        .until = arguments->until,
        .yes = arguments->yes,
        .initial_cluster = options->initial_cluster[0] != '\0',
        .min_revision = arguments->min_revision,
        .continues_revisions = arguments->continues_revisions,
        .secures = arguments->secures,
        .replaces = arguments->has_replaces ? &arguments->replaces : NULL,
    });

    /* Messages advise these tools, whichever program has started the node. */
    if (status != EXIT_SUCCESS && arguments->name && arguments->work != WORK_RESTORE &&
        options->source == SOURCE_NONE && access(options->data_directory, F_OK) < 0)
        fprintf(stderr, "raftkvd: hint: For a member of raftkv-etcd, %s.\n",
                arguments->work == WORK_RECOVER
                    ? "start it once with --force-new-cluster"
                    : "give the absolute path of its --data-dir instead of a name");
    return status;
}

/* raftkv-etcd has no configuration file, and keeps the data one level below its --data-dir. */
static int run_tool_on_directory(struct options *options, const struct arguments *arguments) {
    _cleanup_free_ char *below = xasprintf("%s/raftkv", arguments->directory);
    const char *path = access(below, F_OK) == 0 ? below : arguments->directory;

    if (!realpath(path, options->data_directory)) {
        fprintf(stderr, "raftkvd: Cannot access %s: %m.\n", path);
        return EXIT_FAILURE;
    }
    take_stored_name(options);
    return run_tool(options, arguments);
}

/* A restore and a recovery write the node's addresses into its data. */
static int run_writing_tool(const struct options *options, const char *file,
                            const struct arguments *arguments) {
    struct failure failure;
    bool in_doubt;
    int status;

    if (source_record_check(options, file, &in_doubt, &failure) != 0) {
        journal(LOG_ERR, "%s", failure.message);
        return EX_CONFIG;
    }
    status = run_tool(options, arguments);
    if (status == EXIT_SUCCESS)
        source_record_write(options, file);
    return status;
}

/* A node that has lost its file is refused later, with advice of its own. */
static bool refuse_stray(const struct options *options, const char *file) {
    struct failure failure;
    bool in_doubt;

    if (source_record_check(options, file, &in_doubt, &failure) != 0 ||
        stray_check(options, file, &failure) == 0)
        return false;
    journal(LOG_ERR, "%s", failure.message);
    notify_failed(failure.message, 0);
    return true;
}

static int load(struct options *options, const struct arguments *arguments, const char *file) {
    if (options_load_overridden(options, arguments->name, file, arguments->overrides, report, NULL,
                                NULL) == 0)
        return 0;
    if (arguments->work == WORK_RUN)
        notify_failed("Invalid configuration; see the journal", 0);
    return EX_CONFIG;
}

static int run_node(struct options *options, const struct arguments *arguments, const char *file) {
    log_sink_install(options->name);
    journal_set_level((int)options->log_level);
    return daemon_run(&(struct daemon_start){
        .options = options,
        .file = file,
        .report = report,
        .bus = arguments->bus,
        .bus_required = arguments->bus_required,
    });
}

static int run_temporary_node(struct options *options, const struct arguments *arguments) {
    _cleanup_(temporary_remove) struct temporary temporary = TEMPORARY_NULL;
    struct failure failure;

    if (temporary_create(&temporary, &failure) != 0) {
        journal(LOG_ERR, "%s", failure.message);
        return EXIT_FAILURE;
    }
    if (load(options, arguments, temporary.file) != 0)
        return EX_CONFIG;
    if (strcmp(options->data_directory, temporary.data) != 0) {
        report(NULL, LOG_ERR, "--set", 0,
               "a temporary node has no DataDirectory=; set $TMPDIR to move its data");
        return EX_CONFIG;
    }
    options->is_temporary = true;
    return run_node(options, arguments, temporary.file);
}

static int run(int argc, char **argv) {
    static struct options options;
    static struct arguments arguments;
    _cleanup_free_ char *file = NULL;
    struct failure failure;
    int status;

    daemon_prepare();
    /* With io_uring, libuv 1.45 to 1.48 remove a descriptor from epoll only after closing it. That
     * fails if a duplicate is open, and the loop then spins on its events (libuv's issue 4323). */
    check(setenv("UV_USE_IO_URING", "0", true) == 0);
    status = arguments_parse(&arguments, argc, argv);
    if (status >= 0)
        return status;
    if (openssl_check_usable(&failure) != 0) {
        journal(LOG_ERR, "%s", failure.message);
        if (arguments.work == WORK_RUN)
            notify_failed(failure.message, 0);
        return EX_CONFIG;
    }
    if (arguments.directory)
        return run_tool_on_directory(&options, &arguments);
    if (arguments.work == WORK_RUN)
        log_sink_install(arguments.name);
    if (arguments.temporary)
        return run_temporary_node(&options, &arguments);
    file = arguments.config ? xstrdup(arguments.config)
                            : xasprintf(CONFIG_DIRECTORY "/%s.conf", arguments.name);
    if ((arguments.work == WORK_CHECK_CONFIG || arguments.work == WORK_CHECK_RESTART) &&
        credentials_prevent_check(file))
        return EXIT_SUCCESS;
    if (arguments.work == WORK_CHECK_CONFIG)
        return check_configuration(&arguments, file);
    if (load(&options, &arguments, file) != 0)
        return EX_CONFIG;
    if (arguments.work == WORK_CHECK_RESTART)
        return check_restart(&options, file, arguments.running);
    if (arguments.work != WORK_RUN && options.etcd_lifecycle)
        take_stored_name(&options);
    if (arguments.work == WORK_VERIFY || arguments.work == WORK_SALVAGE)
        return run_tool(&options, &arguments);
    if (arguments.work != WORK_RUN)
        return run_writing_tool(&options, file, &arguments);
    return refuse_stray(&options, file) ? EX_CONFIG : run_node(&options, &arguments, file);
}

int main(int argc, char **argv) {
    int status = run(argc, argv);

    if (status != EXIT_SUCCESS || (fflush(stdout) == 0 && !ferror(stdout)))
        return status;
    fputs("raftkvd: Cannot write to standard output.\n", stderr);
    return EXIT_FAILURE;
}
