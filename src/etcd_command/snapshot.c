#include "etcd_command/snapshot.h"

#include <errno.h>
#include <stdcountof.h>
#include <stdio.h>

#include "base/command_line.h"
#include "base/escape.h"
#include "base/error.h"
#include "base/starts_with.h"
#include "daemon/arguments.h"
#include "etcd_command/substitute.h"
#include "offline/revision.h"

enum {
    WRITE_OUT,
    HELP,
    /* Settings of a node */
    NAME,
    DATA_DIR,
    INITIAL_CLUSTER,
    INITIAL_CLUSTER_TOKEN,
    ADVERTISE_PEER_URLS,
    WAL_DIR,
    /* The other options of restore */
    SKIP_HASH_CHECK,
    BUMP_REVISION,
    CONTINUE_REVISIONS,
    MARK_COMPACTED,
    MEMORY_MAP_SIZE,
    /* export */
    ROOT_PASSWORD_FILE,
    /* From here on: etcdctl's connection options. They are ignored, as in etcdctl's own snapshot
     * status and restore. */
    FIRST_UNUSED,
};

#define OPTION(name, argument, help, ...) \
    {name, argument, help, REPEAT_OVERRIDES, .exact = true, __VA_ARGS__}
#define UNUSED(name, argument, ...) OPTION(name, argument, NULL, __VA_ARGS__)

static const struct command_option options[] = {
    [WRITE_OUT] =
        OPTION("write-out", "simple|table|json|fields", "The format of the status", .letter = 'w'),
    [HELP] = OPTION("help", NULL, "Show this help", .letter = 'h'),
    [NAME] = OPTION("name", "NAME", "The name of this member"),
    [DATA_DIR] = OPTION("data-dir", "DIRECTORY", "Where to restore to. Default: NAME.etcd"),
    [INITIAL_CLUSTER] = OPTION("initial-cluster", "NAME=URL,...",
                               "The members of the new cluster. Default: this one alone"),
    [INITIAL_CLUSTER_TOKEN] =
        OPTION("initial-cluster-token", "TOKEN", "Must be the same on all members"),
    [ADVERTISE_PEER_URLS] =
        OPTION("initial-advertise-peer-urls", "URL", "The peer URL of this member"),
    [WAL_DIR] = OPTION("wal-dir", "DIRECTORY", "No effect: the log is in the data directory"),
    [SKIP_HASH_CHECK] = OPTION("skip-hash-check", NULL,
                               "Do not require or check etcd's SHA-256, as for member/snap/db"),
    [BUMP_REVISION] = OPTION("bump-revision", "N", "Raise the revision by at least N"),
    [CONTINUE_REVISIONS] = OPTION("continue-revisions", NULL,
                                  "Start just above the file's revision, if that was the last one"),
    [MARK_COMPACTED] =
        OPTION("mark-compacted", NULL, "No effect: earlier revisions are always compacted"),
    [MEMORY_MAP_SIZE] = OPTION("initial-memory-map-size", "BYTES", "No effect"),
    [ROOT_PASSWORD_FILE] =
        OPTION("root-password-file", "FILE", "For export: the new password of etcd's user root"),
    [FIRST_UNUSED] = UNUSED("endpoints", "URLS"),
    UNUSED("cacert", "FILE"),
    UNUSED("cert", "FILE"),
    UNUSED("key", "FILE"),
    UNUSED("user", "NAME"),
    UNUSED("password", "PASSWORD"),
    UNUSED("auth-jwt-token", "TOKEN"),
    UNUSED("command-timeout", "TIME"),
    UNUSED("dial-timeout", "TIME"),
    UNUSED("keepalive-time", "TIME"),
    UNUSED("keepalive-timeout", "TIME"),
    UNUSED("max-request-bytes", "BYTES"),
    UNUSED("max-recv-bytes", "BYTES"),
    UNUSED("discovery-srv", "DOMAIN", .letter = 'd'),
    UNUSED("discovery-srv-name", "NAME"),
    UNUSED("insecure-discovery", NULL),
    UNUSED("insecure-skip-tls-verify", NULL),
    UNUSED("insecure-transport", NULL),
    UNUSED("timeout", "TIME"), /* in etcdutl, the time to wait for a file lock */
    UNUSED("debug", NULL),
    UNUSED("hex", NULL),
};

enum { OPTIONS_COUNT = countof(options), WORDS_MAX = 4 };

#define TOO_MANY_WORDS "snapshot takes a subcommand and one file, or two for export."

struct snapshot_line {
    struct command_line line;
    const char *words[WORDS_MAX]; /* "snapshot", the subcommand, the files */
    const char *values[OPTIONS_COUNT];
};

bool snapshot_is_requested(int argc, char **argv) {
    static const char *const subcommands[] = {"status", "restore", "export", "save"};

    for (int i = 1; i + 1 < argc; i++)
        for (size_t k = 0; k < countof(subcommands); k++)
            if (strcmp(argv[i], "snapshot") == 0 && strcmp(argv[i + 1], subcommands[k]) == 0)
                return true;
    return argc > 1 && strcmp(argv[1], "snapshot") == 0;
}

static int print_help(void) {
    puts("Usage: raftkv-etcd snapshot status FILE [--write-out=FORMAT]\n"
         "       raftkv-etcd snapshot restore FILE [OPTION...]\n"
         "       raftkv-etcd snapshot export BACKUP FILE [--root-password-file=FILE]\n\n"
         "FILE is a snapshot of etcd or raftkv, or member/snap/db of a stopped etcd.\n"
         "Restore the same file on each member, with the same --initial-cluster.\n"
         "export converts a backup of raftkv into a snapshot that etcd can restore.\n");
    for (size_t i = 0; i < FIRST_UNUSED; i++)
        command_line_print_option(stdout, &options[i]);
    puts("\netcdctl's options for a connection are accepted, and have no effect.");
    return EXIT_SUCCESS;
}

static int wrong(const char *text) {
    if (text)
        fprintf(stderr, "raftkv-etcd: %s\n", text);
    fputs("Try raftkv-etcd snapshot --help.\n", stderr);
    return EXIT_WRONG_USAGE;
}

/* ---- the command line ---- */

/* If `word` is --NAME=VALUE for an option that takes no value, returns a pointer to the "=".
 * Otherwise returns NULL. */
static char *find_boolean_value(char *word) {
    for (size_t i = 0; i < OPTIONS_COUNT && starts_with(word, "--"); i++) {
        size_t length = strlen(options[i].name);

        if (!options[i].argument && strncmp(word + 2, options[i].name, length) == 0 &&
            word[2 + length] == '=')
            return word + 2 + length;
    }
    return NULL;
}

/* Turns --NAME=true into --NAME, and drops --NAME=false. Returns the new argc. */
static int resolve_booleans(int argc, char **argv) {
    int kept = 1;

    for (int i = 1; i < argc; i++) {
        char *value = find_boolean_value(argv[i]);

        if (value && (strcasecmp(value, "=false") == 0 || strcmp(value, "=0") == 0))
            continue;
        if (value && (strcasecmp(value, "=true") == 0 || strcmp(value, "=1") == 0))
            *value = 0;
        argv[kept++] = argv[i];
    }
    argv[kept] = NULL;
    return kept;
}

/* Returns an exit status. */
static int parse(struct snapshot_line *parsed, int argc, char **argv) {
    size_t count = 0;
    char *value;

    parsed->line = (struct command_line){.program = "raftkv-etcd",
                                         .options = options,
                                         .options_count = OPTIONS_COUNT,
                                         .argc = resolve_booleans(argc, argv),
                                         .argv = argv};
    for (int r; (r = command_line_next(&parsed->line, &value)) != COMMAND_LINE_END;) {
        if (r == COMMAND_LINE_ERROR)
            return wrong(NULL);
        if (r != COMMAND_LINE_ARGUMENT)
            parsed->values[r] = value;
        else if (count == WORDS_MAX)
            return wrong(TOO_MANY_WORDS);
        else
            parsed->words[count++] = value;
    }
    return EXIT_SUCCESS;
}

static bool parse_format(const char *text, enum status_format *ret) {
    static const char *const names[] = {[FORMAT_SIMPLE] = "simple",
                                        [FORMAT_TABLE] = "table",
                                        [FORMAT_JSON] = "json",
                                        [FORMAT_FIELDS] = "fields"};

    for (size_t i = 0; i < countof(names); i++) {
        *ret = (enum status_format)i;
        if (!text || strcmp(text, names[i]) == 0)
            return true;
    }
    return false;
}

static bool parse_bump(const char *text, uint64_t *ret) {
    *ret = text ? strtoull(text, NULL, 10) : 0;
    return !text || (text[0] && !text[strspn(text, "0123456789")] && *ret <= REVISION_MINIMUM_MAX);
}

/* ---- running ---- */

static void print_line(const char *prefix, const char *sentence) {
    char text[4096];

    fprintf(stderr, "raftkv-etcd: %s%s\n", prefix, escape_line(text, sizeof text, sentence));
}

static void warn(void *, const char *sentence) {
    print_line("warning: ", sentence);
}

static bool has_left_out;
static const struct backup_context context = {.warn = warn, .has_left_out = &has_left_out};

static int finish(int r, const char *file, const struct failure *failure) {
    _cleanup_free_ char *prefix = xasprintf("%s: ", file);

    if (r != 0)
        print_line(r < 0 ? prefix : "", failure->message[0] ? failure->message : strerror(-r));
    else if (fflush(stdout) != 0 || ferror(stdout))
        print_line("Cannot write the output: ", strerror(errno));
    else
        return has_left_out ? EXIT_STATUS_INCOMPLETE : EXIT_SUCCESS;
    return EXIT_FAILURE;
}

static int run_status(const struct snapshot_line *parsed) {
    const char *file = parsed->words[2];
    struct failure failure = {0};
    enum status_format format;

    for (size_t i = NAME; i < FIRST_UNUSED; i++)
        if (parsed->line.given[i])
            return wrong("The only option of snapshot status is --write-out.");
    if (!parse_format(parsed->values[WRITE_OUT], &format))
        return wrong("--write-out must be simple, table, json or fields.");
    return finish(snapshot_status(file, format, &(struct backup_context){.warn = warn}, &failure),
                  file, &failure);
}

static int run_restore(const struct snapshot_line *parsed) {
    _cleanup_(settings_deinit) struct settings settings = {0};
    struct restore_request request = {.file = parsed->words[2],
                                      .settings = &settings,
                                      .skip_hash_check = parsed->line.given[SKIP_HASH_CHECK],
                                      .continues_revisions =
                                          parsed->line.given[CONTINUE_REVISIONS]};
    struct failure failure = {0};
    int r = 0;

    if (parsed->line.given[ROOT_PASSWORD_FILE])
        return wrong("--root-password-file is an option of snapshot export.");
    if (!parse_bump(parsed->values[BUMP_REVISION], &request.bump))
        return wrong("--bump-revision must be a number up to 2^52.");
    for (size_t i = NAME; r == 0 && i <= WAL_DIR; i++) {
        _cleanup_free_ char *origin = xasprintf("--%s", options[i].name);

        if (parsed->values[i])
            r = settings_set(&settings, options[i].name, parsed->values[i], origin, &failure);
    }
    substitute_names(&settings);
    if (r == 0)
        r = snapshot_restore(&request, &context, &failure);
    return finish(r, request.file, &failure);
}

static int run_export(const struct snapshot_line *parsed) {
    const struct export_request request = {.backup = parsed->words[2],
                                           .file = parsed->words[3],
                                           .password_file = parsed->values[ROOT_PASSWORD_FILE]};
    struct failure failure = {0};

    for (size_t i = 0; i < OPTIONS_COUNT; i++)
        if (parsed->line.given[i] && i != ROOT_PASSWORD_FILE)
            return wrong("The only option of snapshot export is --root-password-file.");
    if (!request.file)
        return wrong("Expected snapshot export BACKUP FILE.");
    if (strcmp(request.file, "-") == 0)
        return wrong("The snapshot cannot be written to standard output. Name a file.");
    if (strcmp(request.backup, "-") == 0 && strcmp(request.password_file ?: "", "-") == 0)
        return wrong("Standard input cannot have both the backup and the password.");
    return finish(snapshot_export(&request, &context, &failure), request.backup, &failure);
}

int snapshot_command(int argc, char **argv) {
    struct snapshot_line parsed = {0};
    int status = parse(&parsed, argc, argv);
    const char *subcommand = parsed.words[1] ?: "";

    if (status != EXIT_SUCCESS)
        return status;
    if (parsed.line.given[HELP])
        return print_help();
    if (strcmp(subcommand, "save") == 0)
        return wrong("To take a snapshot, use etcdctl snapshot save or raftkvctl backup.");
    if (!parsed.words[2] || strcmp(parsed.words[0], "snapshot") != 0)
        return wrong("Expected snapshot status FILE, restore FILE, or export BACKUP FILE.");
    if (strcmp(subcommand, "export") == 0)
        return run_export(&parsed);
    if (parsed.words[3])
        return wrong(TOO_MANY_WORDS);
    if (strcmp(subcommand, "status") == 0)
        return run_status(&parsed);
    if (strcmp(subcommand, "restore") == 0)
        return run_restore(&parsed);
    return wrong("The subcommands of snapshot are status, restore and export.");
}
