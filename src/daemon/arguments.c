#include "daemon/arguments.h"

#include <db.h>
#include <limits.h>
#include <protobuf-c/protobuf-c.h>
#include <raft.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <uv.h>

#include "base/address.h"
#include "base/command_line.h"
#include "base/memory.h"
#include "base/version.h"
#include "config/options.h"
#include "offline/revision.h"

enum {
    CONFIG,
    SET,
    TEMPORARY,
    BUS,
    CHECK_CONFIG,
    CHECK_RESTART,
    VERIFY,
    RESTORE,
    UNTIL,
    RECOVER,
    SALVAGE,
    MINIMUM,
    CONTINUE,
    ACCESS_CONTROL,
    REPLACES,
    YES,
    VERSION,
    HELP,
    HELP_CONFIG,
    OPTIONS_COUNT
};

static const struct command_option options[OPTIONS_COUNT] = {
    [CONFIG] = {"config", "FILE", .help = "Read FILE and FILE.d instead of /etc/raftkv/NAME.conf",
                .repeat = REPEAT_OVERRIDES},
    [SET] = {"set", "KEY=VALUE", .help = "Set a configuration key, whatever the files say",
             .repeat = REPEAT_ADDS, .exact = true},
    [TEMPORARY] = {"temporary",
                   .help = "Run a node for a test, print its addresses, and delete its data"},
    [BUS] = {"bus", "BUS",
             .help = "D-Bus to connect to: system (default), session, an address, or none",
             .repeat = REPEAT_OVERRIDES},
    [CHECK_CONFIG] = {"check-config", .help = "Check the configuration, and print its values"},
    [CHECK_RESTART] = {"check-restart",
                       .help = "Predict whether the running node $MAINPID would start again",
                       .exact = true},
    [VERIFY] = {"verify", .help = "Verify the data directory of a stopped node"},
    [RESTORE] = {"restore", "PATH",
                 .help = "Restore a backup, an archive or etcd's snapshot as a new cluster"},
    [UNTIL] = {"until", "POINT", .help = "With --restore of an archive: the revision or time"},
    [RECOVER] = {"recover",
                 .help = "Make a stopped node a new cluster, if a majority is lost for good"},
    [SALVAGE] = {"salvage", "FILE",
                 .help = "Save what is readable in a stopped node's data as a backup"},
    [MINIMUM] = {"min-revision", "N",
                 .help = "With --restore or --recover: make new revisions higher than N"},
    [CONTINUE] = {"continue-revisions",
                  .help = "With --restore: start just above the revision of the data"},
    [ACCESS_CONTROL] = {"access-control",
                        .help = "With --restore: turn access control on, and let admin administer"},
    [REPLACES] = {"replaces", "IDS",
                  .help = "With --restore or --recover: the clusters that clients are to refuse"},
    [YES] = {"yes", .help = "With --recover: do not ask for confirmation"},
    [VERSION] = {"version", .help = "Show the versions of raftkvd and its libraries"},
    [HELP] = {"help", .help = "Show this help"},
    [HELP_CONFIG] = {"help-config", .help = "List the configuration keys and their defaults",
                     .exact = true},
};

static int help(void) {
    puts("Usage: raftkvd [OPTION...] NAME\n"
         "       raftkvd --temporary [--set=KEY=VALUE...]\n"
         "       raftkvd --verify|--salvage=FILE NAME|/PATH/TO/DATA\n\n"
         "Runs the node NAME of a replicated key-value store.\n"
         "To set up a cluster, use \"raftkvctl init\" instead.\n");
    for (int i = 0; i < OPTIONS_COUNT; i++)
        command_line_print_option(stdout, &options[i]);
    puts("\nSee raftkvd(8) for details and exit statuses.");
    return EXIT_SUCCESS;
}

static int help_config(void) {
    puts("Configuration keys and their defaults:");
    for (size_t i = 0; i < KEY_COUNT; i++) {
        const struct option_key *key = &option_keys[i];

        if (i == 0 || strcmp(key->section, option_keys[i - 1].section) != 0)
            printf("\n  [%s]\n", key->section);
        printf("  %s=%s\n      %s%s%s\n", key->name, key->preset, key->sentence,
               key->shared ? " (shared)" : "", key->reloads ? " (reload)" : "");
    }
    puts("\nSIGHUP reloads the configuration. Keys marked (reload) take effect immediately; the "
         "others\n"
         "require a restart. Keys marked (shared) should be the same on all members.\n"
         "See raftkv.conf(5) for details.");
    return EXIT_SUCCESS;
}

static int version(void) {
    int major, minor, patch;

    db_version(&major, &minor, &patch);
    /* libraft does not export its own raft_version_number(). */
    printf("raftkvd %s\n"
           "libraft %d.%d.%d, libuv %s, protobuf-c %s, Berkeley DB %d.%d.%d\n",
           raftkv_version, RAFT_VERSION_MAJOR, RAFT_VERSION_MINOR, RAFT_VERSION_RELEASE,
           uv_version_string(), protobuf_c_version(), major, minor, patch);
    return EXIT_SUCCESS;
}

static int wrong(const char *message, const char *what) {
    fprintf(stderr, "raftkvd: %s%s%s\nTry raftkvd --help.\n", message, what ? " " : "",
            what ? what : "");
    return EXIT_WRONG_USAGE;
}

static int bus_parse(struct arguments *arguments, const char *bus) {
    bool is_address = strchr(bus, ':') && strchr(bus, '=');

    if (strcmp(bus, "system") != 0 && strcmp(bus, "session") != 0 && strcmp(bus, "none") != 0 &&
        !is_address)
        return wrong("--bus must be system, session, none or an address such as "
                     "unix:path=/run/dbus/system_bus_socket, not",
                     bus);
    arguments->bus = strcmp(bus, "none") == 0 ? NULL : bus;
    arguments->bus_required = true;
    return -1;
}

static void add_override(struct arguments *arguments, char *text) {
    const size_t count = ++arguments->overrides_count;

    arguments->overrides = xrealloc(arguments->overrides, (count + 1) * sizeof(char *));
    arguments->overrides[count - 1] = text;
    arguments->overrides[count] = NULL;
}

static int name_parse(struct arguments *arguments, const char *name) {
    if (arguments->name)
        return wrong("only one NAME is allowed; unexpected argument:", name);
    arguments->name = name;
    return -1;
}

static int work_parse(struct arguments *arguments, enum work work) {
    if (arguments->work != WORK_RUN && arguments->work != work)
        return wrong("only one of --check-config, --check-restart, --verify, --restore, --recover "
                     "and --salvage is allowed",
                     NULL);
    arguments->work = work;
    return -1;
}

static int check_restart_parse(struct arguments *arguments) {
    const char *text = getenv("MAINPID") ?: "";
    long pid = strtol(text, NULL, 10);

    if (text[strspn(text, "0123456789")] || pid < 1 || pid > INT_MAX)
        return wrong("--check-restart requires the process ID of the running node in $MAINPID", NULL);
    arguments->running = (int)pid;
    return work_parse(arguments, WORK_CHECK_RESTART);
}

static int backup_parse(struct arguments *arguments, enum work work, const char *file) {
    arguments->backup = file;
    if (*file)
        return work_parse(arguments, work);
    return wrong(work == WORK_RESTORE ? "--restore= needs a file" : "--salvage= needs a file",
                 NULL);
}

static int min_revision_parse(struct arguments *arguments, const char *text) {
    uint64_t number = strtoull(text, NULL, 10);

    if (text[strspn(text, "0123456789")] || number == 0 || number > REVISION_MINIMUM_MAX)
        return wrong("--min-revision must be a number from 1 to 2^52, not", text);
    arguments->min_revision = number;
    return -1;
}

static int replaces_parse(struct arguments *arguments, const char *text) {
    if (!cluster_ids_parse(text, &arguments->replaces))
        return wrong("--replaces must be none, or up to 16 cluster IDs of 16 hexadecimal digits, "
                     "separated by commas, not",
                     text);
    arguments->has_replaces = true;
    return -1;
}

static int until_parse(struct arguments *arguments, const char *text) {
    const int64_t now = time(NULL);
    _cleanup_free_ char *reason = point_explain(text, now);

    if (reason)
        return wrong("--until:", reason);
    if (!point_parse(text, now, &arguments->until))
        return wrong("--until must be " POINT_RULE ", not", text);
    return -1;
}

/* What only all options together tell. */
static int check(const struct arguments *arguments) {
    if (arguments->min_revision > 0 && arguments->work != WORK_RESTORE &&
        arguments->work != WORK_RECOVER)
        return wrong("--min-revision= requires --restore= or --recover", NULL);
    if (arguments->has_replaces && arguments->work != WORK_RESTORE &&
        arguments->work != WORK_RECOVER)
        return wrong("--replaces= requires --restore= or --recover", NULL);
    if (!point_is_empty(arguments->until) && arguments->work != WORK_RESTORE)
        return wrong("--until= requires --restore=", NULL);
    if (arguments->continues_revisions && arguments->work != WORK_RESTORE)
        return wrong("--continue-revisions requires --restore=", NULL);
    if (arguments->secures && arguments->work != WORK_RESTORE)
        return wrong("--access-control requires --restore=", NULL);
    if (arguments->yes && arguments->work != WORK_RECOVER)
        return wrong("--yes requires --recover", NULL);
    if (arguments->bus_required && arguments->bus && arguments->work != WORK_RUN &&
        arguments->work != WORK_CHECK_CONFIG && arguments->work != WORK_CHECK_RESTART)
        fputs("raftkvd: warning: --bus has no effect unless the node is started.\n", stderr);
    if (arguments->temporary && (arguments->work != WORK_RUN || arguments->config))
        return wrong("--temporary runs a new node, and takes only --set= and --bus=", NULL);
    if (arguments->overrides && arguments->directory)
        return wrong("--set= requires the NAME of a node, not a directory", NULL);
    if (!arguments->name && !arguments->config && !arguments->directory)
        return wrong("the NAME of the node is missing", NULL);
    if (arguments->name && !member_name_valid(arguments->name))
        return wrong("NAME must be " MEMBER_NAME_RULE ":", arguments->name);
    return -1;
}

int arguments_parse(struct arguments *ret, int argc, char **argv) {
    struct command_line line = {.program = "raftkvd",
                                .options = options,
                                .options_count = OPTIONS_COUNT,
                                .argc = argc,
                                .argv = argv};
    char *value;
    int option, status = -1;

    *ret = (struct arguments){.bus = "system"};
    while (status < 0 && (option = command_line_next(&line, &value)) != COMMAND_LINE_END) {
        switch (option) {
        case CONFIG:
            ret->config = value;
            status = *value ? -1 : wrong("--config= needs a file", NULL);
            break;
        case SET:
            add_override(ret, value);
            break;
        case TEMPORARY:
            ret->temporary = true;
            break;
        case BUS:
            status = bus_parse(ret, value);
            break;
        case CHECK_CONFIG:
            status = work_parse(ret, WORK_CHECK_CONFIG);
            break;
        case CHECK_RESTART:
            status = check_restart_parse(ret);
            break;
        case VERIFY:
            status = work_parse(ret, WORK_VERIFY);
            break;
        case RESTORE:
            status = backup_parse(ret, WORK_RESTORE, value);
            break;
        case UNTIL:
            status = until_parse(ret, value);
            break;
        case SALVAGE:
            status = backup_parse(ret, WORK_SALVAGE, value);
            break;
        case RECOVER:
            status = work_parse(ret, WORK_RECOVER);
            break;
        case MINIMUM:
            status = min_revision_parse(ret, value);
            break;
        case CONTINUE:
            ret->continues_revisions = true;
            break;
        case ACCESS_CONTROL:
            ret->secures = true;
            break;
        case REPLACES:
            status = replaces_parse(ret, value);
            break;
        case YES:
            ret->yes = true;
            break;
        case VERSION:
            return version();
        case HELP:
            return help();
        case HELP_CONFIG:
            return help_config();
        case COMMAND_LINE_ARGUMENT:
            status = name_parse(ret, value);
            break;
        default:
            return EXIT_WRONG_USAGE;
        }
    }
    if ((ret->work == WORK_VERIFY || ret->work == WORK_SALVAGE) && !ret->config && ret->name &&
        strchr(ret->name, '/'))
        ret->directory = TAKE(ret->name);
    if (ret->temporary) {
        ret->name = ret->name ?: "temporary";
        ret->bus = ret->bus_required ? ret->bus : NULL;
    }
    return status < 0 ? check(ret) : status;
}
