#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/clock.h"
#include "base/version.h"
#include "daemon/arguments.h"
#include "base/escape.h"
#include "base/journal.h"
#include "daemon/systemd/credentials.h"
#include "daemon/systemd/log_sink.h"
#include "etcd_command/data_directory.h"
#include "etcd_command/launch.h"
#include "etcd_command/restored_member.h"
#include "etcd_command/snapshot.h"
#include "etcd_command/sources.h"
#include "etcd_command/substitute.h"
#include "etcd_command/table.h"
#include "etcd_command/wildcards.h"
#include "offline/offline.h"
#include "store/fs/owner.h"
#include "tls/usable.h"

/* ---- --help and --version ---- */

static void print_flag(const char *prefix, const struct setting *setting) {
    static const char *const arguments[] = {
        [SETTING_TEXT] = "TEXT",   [SETTING_LIST] = "LIST",         [SETTING_COUNT] = "N",
        [SETTING_INTEGER] = "N",   [SETTING_DURATION] = "DURATION", [SETTING_BOOLEAN] = NULL,
        [SETTING_OBSOLETE] = NULL,
    };
    const char *argument = setting->choices ?: arguments[setting->type];
    bool has_preset = *setting->preset && strcmp(setting->preset, "0") != 0 &&
                      strcmp(setting->preset, "false") != 0;

    printf("  --%s%s%s%s", prefix, setting->name, argument ? "=" : "", argument ?: "");
    if (has_preset)
        printf("  (default: %s)", setting->preset);
    putchar('\n');
}

static void print_settings(enum treatment treatment, const char *heading) {
    printf("\n%s:\n", heading);
    for (size_t i = 0; i < setting_count; i++) {
        const struct setting *setting = &setting_table[i];

        if (setting->treatment != treatment)
            continue;
        print_flag("", setting);
        if (setting->flags & SETTING_TWIN)
            print_flag("experimental-", setting);
        if (i + 1 == setting_count || setting[1].treatment != treatment ||
            strcmp(setting[1].note, setting->note) != 0)
            printf("      %s\n", setting->note);
    }
}

static void print_etcd_help(void) {
    puts("Usage: raftkv-etcd [FLAG...]\n"
         "       raftkv-etcd --config-file=FILE\n"
         "       raftkv-etcd snapshot status|restore FILE [OPTION...]\n"
         "       raftkv-etcd snapshot export BACKUP FILE [OPTION...]\n\n"
         "Runs a raftkv node with the settings of etcd 3.5 to 3.7. Each setting can also be a\n"
         "variable: --data-dir is ETCD_DATA_DIR.\n\n"
         "Options:\n"
         "  --print-config\n      Print the equivalent raftkv.conf and exit\n"
         "  --check-restart\n      Predict whether the running node $MAINPID would start again\n"
         "  --version\n      Show the versions of the API and of raftkv\n"
         "  --help\n      Show this help");
    print_settings(HONOURED, "Honoured, mostly as keys of raftkv.conf");
    print_settings(NO_EFFECT, "Logged as having no effect");
    print_settings(REFUSED, "Refused, unless they make no difference");
}

/* The first line has etcd's format, because installers look for it. */
static void print_etcd_version(void) {
    printf("etcd Version: " ETCD_VERSION "\nraftkv Version: %s\n", raftkv_version);
}

/* ---- running ---- */

static int fail(const struct failure *failure, int status) {
    char text[4 * sizeof failure->message];

    fprintf(stderr, "raftkv-etcd: %s\n", escape_line(text, sizeof text, failure->message));
    if (status == EXIT_WRONG_USAGE)
        fputs("Try raftkv-etcd --help.\n", stderr);
    return status;
}

static int finish_output(void) {
    if (fflush(stdout) == 0 && !ferror(stdout))
        return EXIT_SUCCESS;
    perror("raftkv-etcd: Cannot write the output");
    return EXIT_FAILURE;
}

static int print_config(const struct settings *settings, const struct translation *translation) {
    _cleanup_free_ char *text = translation_format(translation);

    for (size_t i = 0; i < settings->notes_count; i++)
        printf("# %s\n", settings->notes[i].text);
    printf("# raftkv-etcd runs raftkvd with --bus=none. Over D-Bus, root may do everything.\n\n%s",
           text);
    return finish_output();
}

static int force_new_cluster(const struct settings *settings, const struct launch *launch,
                             struct failure *failure) {
    _cleanup_free_ char *directory = translate_data_directory(settings);
    struct stored_member stored;
    int r;

    if (!data_directory_read(settings, &stored) || !stored.is_restored)
        return launch_recover(launch, failure);
    r = owner_try_to_become(directory, failure)
            ?: offline_recover_initial(directory, launch->options.name, clock_us(CLOCK_REALTIME),
                                       failure);
    owner_return_to_root();
    return r;
}

/* Returns only if the node cannot be started. */
static int run_node(struct settings *settings, const struct translation *translation,
                    const struct launch *launch, struct restored_member *restored) {
    struct failure failure;

    if (launch_redirect_log(settings, &failure) != 0)
        return fail(&failure, EX_CONFIG);
    log_sink_install(launch->options.name);
    journal_set_level((int)launch->options.log_level);
    for (size_t i = 0; i < settings->notes_count; i++)
        journal(settings->notes[i].priority, "%s", settings->notes[i].text);
    if (restored->is_found && restored_member_convert(restored, settings, &failure) != 0)
        return fail(&failure, EX_CONFIG);
    restored_member_deinit(restored);
    if (data_directory_create(translation, &failure) == 0 &&
        (!translation->recovers || force_new_cluster(settings, launch, &failure) == 0))
        launch_node(launch, NULL, &failure);
    return fail(&failure, EXIT_FAILURE);
}

/* Replaces this process with raftkvd --check-restart. Returns only if the log cannot be opened, or
 * if raftkvd cannot be run. */
static int check_restart(struct settings *settings, const struct launch *launch) {
    _cleanup_close_ int errors = fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, 0);
    struct failure failure;

    if (launch_redirect_log(settings, &failure) != 0)
        return fail(&failure, EX_CONFIG);
    dup2(errors, STDERR_FILENO); /* the result is for the caller, not for the node's log */
    launch_node(launch, "--check-restart", &failure);
    return fail(&failure, EXIT_FAILURE);
}

static int use_settings(struct settings *settings, enum action action) {
    static struct launch launch;
    _cleanup_(translation_deinit) struct translation translation = {0};
    _cleanup_(restored_member_deinit) struct restored_member restored = RESTORED_MEMBER_NULL;
    struct stored_member stored;
    struct failure failure;
    int r = sources_complete(settings, environ, &failure);
    bool has_data;

    substitute_names(settings);
    substitute_urls(settings);
    if (r == 0 && action == ACTION_RUN)
        r = restored_member_resume(&restored, settings, &failure);
    if (r == 0 && action != ACTION_PRINT_CONFIG)
        r = restored_member_find(&restored, settings, &failure);
    has_data = restored.is_found || (r == 0 && data_directory_read(settings, &stored));
    if (restored.is_found)
        data_directory_describe_restored(settings, restored.translation.values[KEY_INITIAL_CLUSTER],
                                         &stored);
    else if (r == 0 && action != ACTION_PRINT_CONFIG)
        r = data_directory_check(settings, &failure);
    if (r == 0)
        r = translate(settings, has_data ? &stored : NULL, &translation, &failure);
    if (r == 0)
        wildcards_extend(settings, &translation);
    if (r == 0 && action != ACTION_PRINT_CONFIG && !restored.is_found)
        r = data_directory_check_start(
            settings, !has_data && translation.values[KEY_INITIAL_CLUSTER], &failure);
    if (r == 0)
        r = launch_prepare(&launch, &translation, &failure);
    if (r != 0)
        return fail(&failure, r == ERROR_INVALID_ARGUMENT ? EX_CONFIG : EXIT_FAILURE);
    if (action == ACTION_PRINT_CONFIG)
        return print_config(settings, &translation);
    if (action == ACTION_CHECK_RESTART)
        return check_restart(settings, &launch);
    return run_node(settings, &translation, &launch, &restored);
}

int main(int argc, char **argv) {
    _cleanup_(settings_deinit) struct settings settings = {0};
    struct failure failure;
    enum action action;

    if (argc < 1)
        return EXIT_WRONG_USAGE;
    /* Open /dev/null for any closed standard stream. Otherwise the file with the generated
     * configuration could get the descriptor of standard error. */
    for (int fd = 0; fd <= STDERR_FILENO; fd++)
        if (fcntl(fd, F_GETFD) < 0 && open("/dev/null", O_RDWR) != fd)
            return EXIT_FAILURE;
    if (snapshot_is_requested(argc, argv))
        return openssl_check_usable(&failure) == 0 ? snapshot_command(argc, argv)
                                                   : fail(&failure, EX_CONFIG);
    if (flags_parse(&settings, argv + 1, &action, &failure) != 0)
        return fail(&failure, EXIT_WRONG_USAGE);
    if (action == ACTION_CHECK_RESTART &&
        credentials_prevent_check(sources_file(&settings, environ)))
        return EXIT_SUCCESS;
    if (action == ACTION_HELP)
        print_etcd_help();
    else if (action == ACTION_VERSION)
        print_etcd_version();
    else if (openssl_check_usable(&failure) != 0)
        return fail(&failure, EX_CONFIG);
    else
        return use_settings(&settings, action);
    return finish_output();
}
