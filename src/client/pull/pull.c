/* Decides when to read the keys, to update the directory and to run the command. With --follow,
 * each of these steps is repeated on its own after a failure. */
#include "client/pull/pull.h"

#include <malloc.h>
#include <poll.h>
#include <sys/param.h>

#include "base/cleanup.h"
#include "client/compare/selection.h"
#include "client/pull/report.h"
#include "client/transport/follow.h"
#include "library/internal.h"

/* An update waits for a pause in the changes, but a steady stream of them cannot prevent it. */
enum { BURST_PAUSE_MS = 100, BURST_MAX_MS = 2000 };
enum { READ_RETRY_MS = 2000 };

struct pull {
    struct invocation *invocation;
    const char *prefix;
    struct pull_target target;
    struct pull_hooks hooks;
    struct pull_report report;
    int signals;
    bool leaves_command; /* that of an earlier pull is due, and this one has none */

    struct raftkv_client *client; /* the transport's, unless `endpoints` is set */
    char *endpoints;              /* of client.conf, once they have changed */
    struct raftkv_mirror *mirror;
    uint64_t revision;  /* of the mirror's last change; 0: a part of it has yet to arrive */
    uint64_t burst_end; /* the latest time for the update; LOOP_NEVER: no change is waiting */

    uint64_t due[PULL_STEP_COUNT];      /* as loop_now(), or LOOP_NEVER */
    uint64_t retry_ms[PULL_STEP_COUNT]; /* 0: the last attempt has succeeded */
};

/* ---- the keys ---- */

static void take_change(void *data, const struct raftkv_item *before,
                        const struct raftkv_item *after) {
    struct pull *pull = data;
    uint64_t now = loop_now();

    if (before && after && keys_compare(before->value, after->value) == 0)
        return;
    pull->revision = 0;
    pull->burst_end = MIN(pull->burst_end, now + BURST_MAX_MS);
    pull->due[PULL_UPDATE] = MIN(pull->burst_end, now + BURST_PAUSE_MS);
    pull->retry_ms[PULL_UPDATE] = 0;
}

static void take_revision(void *data, uint64_t revision) {
    struct pull *pull = data;

    if (pull->revision == 0)
        pull->revision = revision;
}

static void start_mirror(struct pull *pull) {
    const struct mirror_options options = {.limit_ms = pull->invocation->arguments->timeout_ms,
                                           .exact = take_revision};

    pull->mirror =
        mirror_new(pull->client, raftkv_prefix(pull->prefix), options, take_change, pull);
    pull->due[PULL_READ] = LOOP_NEVER;
}

/* ---- the steps, which return an exit status ---- */

static void schedule(struct pull *pull, enum pull_step step, bool has_failed) {
    pull->retry_ms[step] = has_failed ? job_retry_delay(pull->retry_ms[step]) : 0;
    pull->due[step] = has_failed ? loop_now() + pull->retry_ms[step] : LOOP_NEVER;
}

static int update_directory(struct pull *pull) {
    struct pull_update update = {.target = &pull->target,
                                 .hooks = &pull->hooks,
                                 .keys = {pull->mirror, pull->prefix},
                                 .revision = pull->revision};
    struct failure failure = {0};
    int status = 0;

    route_export_members(pull->client);
    if (key_files_check(update.keys, &failure) != 0)
        status = error_exit_status(failure.code);
    else if (pull_update_run(&update, &failure) != 0)
        status = EXIT_STATUS_LOCAL;
    pull_report_update(&pull->report, &update, status != 0 ? &failure : NULL);
    pull->burst_end = LOOP_NEVER;
    schedule(pull, PULL_UPDATE, status == EXIT_STATUS_LOCAL); /* the same keys would fail again */
    if (update.changed || pull->retry_ms[PULL_COMMAND] == 0)
        pull->due[PULL_COMMAND] = pull->retry_ms[PULL_COMMAND] = 0;
    malloc_trim(0);
    return status;
}

static int run_command(struct pull *pull) {
    struct failure failure = {0};
    int r;

    /* The command may wait for a service that is ordered after this unit, so that must be ready. */
    pull_report_status(&pull->report, pull->hooks.command ? "The command is running." : NULL);
    r = pull_hooks_run_command(&pull->hooks, pull->target.revision, &failure);
    if (r == 0 && !pull->leaves_command)
        r = pull_target_note_command_done(&pull->target, &failure);
    pull_report_problem(&pull->report, PULL_COMMAND, r != 0 ? failure.message : NULL);
    schedule(pull, PULL_COMMAND, r != 0);
    return r != 0 ? EXIT_STATUS_LOCAL : 0;
}

/* ---- once ---- */

static bool has_result(const void *data) {
    const struct pull *pull = data;

    return pull->revision > 0 || raftkv_mirror_failure(pull->mirror);
}

static int read_keys(struct pull *pull) {
    const struct raftkv_failure *cause;
    struct failure failure = {0};
    int r;

    start_mirror(pull);
    r = client_wait_until(pull->client, has_result, pull, -1);
    cause = r != 0 ? raftkv_client_failure(pull->client) : raftkv_mirror_failure(pull->mirror);
    if (!cause)
        return 0;
    r = transport_tcp_result(pull->client, cause, &failure);
    return fail_call(pull->invocation, r, NULL, &failure);
}

/* A command that is due from an earlier pull runs even if this one fails. */
static int pull_once(struct pull *pull) {
    int status = read_keys(pull), command_status;

    if (status == 0)
        status = update_directory(pull);
    command_status = pull->target.command_due ? run_command(pull) : 0;
    return status ?: command_status;
}

/* ---- --follow ---- */

/* After a restore on other machines, the administrator corrects client.conf. */
static void reload_endpoints(struct pull *pull) {
    _cleanup_(client_options_deinit) struct client_options settings = {0};
    const struct route *route = pull->invocation->route;
    struct raftkv_client *client;
    struct failure ignored;

    if (!route->endpoints_file ||
        client_options_load(&settings, route->config, config_ignore_report, NULL) != 0 ||
        !settings.endpoints ||
        strcmp(settings.endpoints, pull->endpoints ?: route->settings.endpoints) == 0 ||
        login_new_client(&route->login, settings.endpoints, &client, &ignored) != 0)
        return;
    if (pull->endpoints)
        raftkv_client_free(pull->client);
    free(pull->endpoints);
    pull->endpoints = xstrdup(settings.endpoints);
    pull->client = client;
}

/* Even a refusal is waited out, because a role or a certificate can be corrected. */
static void check_mirror(struct pull *pull) {
    const struct raftkv_failure *failure = raftkv_mirror_failure(pull->mirror);

    if (failure) {
        _cleanup_free_ char *problem = xasprintf("Cannot read the keys: %s", failure->message);

        pull_report_problem(&pull->report, PULL_READ, problem);
        pull->mirror = raftkv_mirror_free(pull->mirror);
        pull->due[PULL_READ] = loop_now() + READ_RETRY_MS;
        reload_endpoints(pull);
    } else if (raftkv_mirror_no_leader(pull->mirror)) {
        pull_report_problem(&pull->report, PULL_READ,
                            "The cluster has no leader or cannot be reached.");
    } else if (raftkv_mirror_revision(pull->mirror) > 0) {
        pull_report_problem(&pull->report, PULL_READ, NULL);
    }
}

static uint64_t due_time(const struct pull *pull, enum pull_step step) {
    if ((step == PULL_UPDATE && pull->revision == 0) ||
        (step == PULL_COMMAND && !pull->target.command_due))
        return LOOP_NEVER;
    return pull->due[step];
}

/* The one that has been due for the longest time, so that none can starve another. */
static enum pull_step next_step(const struct pull *pull) {
    enum pull_step next = 0;

    for (enum pull_step step = 1; step < PULL_STEP_COUNT; step++)
        if (due_time(pull, step) < due_time(pull, next))
            next = step;
    return next;
}

static void run_due_step(struct pull *pull) {
    enum pull_step step = next_step(pull);

    if (due_time(pull, step) > loop_now())
        return;
    if (step == PULL_READ)
        start_mirror(pull);
    else if (step == PULL_UPDATE)
        update_directory(pull);
    else
        run_command(pull);
}

static int pull_until_signal(struct pull *pull) {
    pull->signals = follow_catch_signals(NULL);
    if (pull->signals < 0)
        return fail_local(pull->invocation, "%s", strerror(errno));
    for (;;) {
        struct pollfd entries[] = {
            {.fd = pull->signals, .events = POLLIN},
            {.fd = raftkv_client_descriptor(pull->client), .events = POLLIN}};
        int r;

        pull_report_status(&pull->report, NULL);
        poll(entries, 2, loop_timeout(due_time(pull, next_step(pull))));
        if (entries[0].revents)
            return 0;
        login_refresh(&pull->invocation->route->login, pull->client);
        r = raftkv_client_process(pull->client);
        if (r < 0)
            return fail_local(pull->invocation, "%s", strerror(-r));
        if (pull->mirror)
            check_mirror(pull);
        if (pull_target_is_lost(&pull->target))
            return fail_local(pull->invocation, "%s has been deleted or moved. Start pull again.",
                              pull->target.work_path);
        run_due_step(pull);
    }
}

/* ---- the start ---- */

static int open_and_pull(struct pull *pull, const struct arguments *arguments) {
    struct invocation *invocation = pull->invocation;
    struct failure failure = {0};

    progress_end();
    if (pull_target_open(&pull->target, arguments->positional[1], &failure) != 0 ||
        transport_tcp_client(invocation->transport, &pull->client, &failure) != 0) {
        pull_report_status(&pull->report, failure.message);
        return fail_local(invocation, "%s", failure.message);
    }
    pull->hooks.directory = pull->target.path;
    if (arguments->prepare && *arguments->prepare)
        pull->hooks.prepare = arguments->prepare;
    if (arguments->command_at < arguments->positional_count)
        pull->hooks.command = arguments->positional + arguments->command_at;
    pull->leaves_command = pull->target.command_due && !pull->hooks.command;
    sigprocmask(SIG_BLOCK, NULL, &pull->hooks.mask);
    pull_hooks_probe(&pull->hooks, pull->target.work);
    route_export(invocation->route);
    return arguments->follow ? pull_until_signal(pull) : pull_once(pull);
}

int run_pull(struct invocation *invocation, const struct arguments *arguments) {
    _cleanup_free_ char *prefix = selection_folder(arguments->positional[0]);
    struct pull pull = {
        .invocation = invocation,
        .prefix = prefix,
        .target = PULL_TARGET_NULL,
        .hooks = {.invocation = invocation},
        .report = {.output = &invocation->output, .target = &pull.target},
        .signals = -1,
        .burst_end = LOOP_NEVER,
    };
    int status;

    if (arguments->command_at != 2 || !prefix || !*arguments->positional[1])
        return fail_usage(invocation, "pull requires a PREFIX and a DIRECTORY that are not empty. "
                                      "Put \"--\" before the command.");
    if (invocation->route->bus)
        return fail_usage(invocation, "pull works only over TCP; remove --bus=.");
    status = open_and_pull(&pull, arguments);
    raftkv_mirror_free(pull.mirror);
    if (pull.endpoints)
        raftkv_client_free(pull.client);
    free(pull.endpoints);
    pull_report_deinit(&pull.report);
    pull_target_close(&pull.target);
    close_descriptor(&pull.signals);
    return status;
}
