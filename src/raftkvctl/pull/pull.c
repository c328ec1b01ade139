/* Decides when to read the keys, to update the directory and to run the command. With --follow,
 * each of these steps is repeated on its own after a failure. */
#include "raftkvctl/pull/pull.h"

#include <malloc.h>
#include <poll.h>
#include <sys/param.h>

#include "base/cleanup.h"
#include "base/environment.h"
#include "library/internal.h"
#include "raftkvctl/compare/selection.h"
#include "raftkvctl/process/shared_output.h"
#include "raftkvctl/pull/held_version.h"
#include "raftkvctl/pull/one_at_a_time.h"
#include "raftkvctl/transport/follow.h"

enum { READ_RETRY_MS = 2000, COMMAND_TIMEOUT_DEFAULT_MS = 90000 };
/* A machine counts as absent once the lease of its report has expired. The TTL of that lease is
 * --timeout=, clamped to this range. */
enum { ABSENT_MIN_MS = 2000, ABSENT_MAX_MS = 20000 };

/* ---- once ---- */

static int read_and_update(struct pull *pull) {
    const struct raftkv_failure *cause = pull_read_keys(pull);
    struct failure failure = {0};
    int r;

    if (pull->is_outdated) {
        notice(
            "The node's keys are older than the files; keeping the files until a leader answers.");
        cause = pull_read_keys(pull);
    }
    if (!cause)
        return pull_update_directory(pull);
    r = transport_tcp_result(pull->client, cause, &failure);
    return fail_call(pull->invocation, r, NULL, &failure);
}

/* Updates the directory once, and runs the user's command if the files have changed. An earlier
 * pull may have changed the files without running the command successfully. In that case, the
 * command runs even if this update fails or changes nothing. */
static int pull_once(struct pull *pull) {
    int status = read_and_update(pull);
    int command_status = pull->target.command_due ? pull_run_command(pull) : 0;

    return status ?: command_status;
}

/* ---- --follow ---- */

/* Switches to a new client if the endpoints in client.conf have changed, as they do when the
 * cluster is restored on other machines. */
static void reload_endpoints(struct pull *pull) {
    _cleanup_(client_options_deinit) struct client_options settings = {0};
    const struct route *route = pull->invocation->route;
    struct raftkv_client *client;
    struct failure ignored;

    if (!route->endpoints_file ||
        client_options_load(&settings, OWN_ENVIRONMENT, route->config, config_ignore_report,
                            NULL) != 0 ||
        !settings.endpoints ||
        strcmp(settings.endpoints, pull->endpoints ?: route->settings.endpoints) == 0 ||
        login_new_client(&route->login, settings.endpoints, &client, &ignored) != 0)
        return;
    turn_leave(&pull->turn);
    reporter_set_client(&pull->reporter, client);
    if (pull->endpoints)
        raftkv_client_free(pull->client);
    free(pull->endpoints);
    pull->endpoints = xstrdup(settings.endpoints);
    pull->client = client;
}

/* Reports any problem with reading the keys. If the mirror (pull's copy of the keys in memory) has
 * failed, schedules a new one. Pull tries again even if access was denied, because the
 * administrator may correct the role or the certificate. */
static void check_mirror(struct pull *pull) {
    const struct raftkv_failure *failure = raftkv_mirror_failure(pull->mirror);

    if (failure) {
        _cleanup_free_ char *problem = xasprintf("Cannot read the keys: %s", failure->message);

        pull_report_problem(&pull->report, PULL_READ, problem);
        if (failure->code == RAFTKV_ERROR_PERMISSION_DENIED)
            pull_describe(pull, &pull->reporter.report, MACHINE_DENIED, problem, NULL);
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
    return step == PULL_TURN ? pull_turn_due_time(pull) : pull->due[step];
}

/* Returns the step with the earliest due time, so that no step can starve another. */
static enum pull_step next_step(const struct pull *pull) {
    enum pull_step next = 0;

    for (enum pull_step step = 1; step < PULL_STEP_COUNT; step++)
        if (due_time(pull, step) < due_time(pull, next))
            next = step;
    return next;
}

/* Runs the user's command, but first leaves the queue for the rollout's lock. Otherwise this
 * machine could get the lock while the command hangs, and all other machines would have to wait. */
static void run_command_outside_queue(struct pull *pull) {
    if (pull->turn.lock) {
        turn_leave(&pull->turn);
        pull->due[PULL_TURN] = 0;
    }
    pull_run_command(pull);
}

static void run_due_step(struct pull *pull) {
    enum pull_step step = next_step(pull);

    if (due_time(pull, step) > loop_now())
        return;
    if (step == PULL_READ)
        pull_start_mirror(pull);
    else if (step == PULL_COMMAND)
        run_command_outside_queue(pull);
    else if (step == PULL_TURN)
        pull_advance_turn(pull);
    else if (pull->invocation->arguments->one_at_a_time)
        pull_request_turn(pull);
    else
        pull_update_directory(pull);
    pull_resume_mirror(pull);
    malloc_trim(0);
}

/* Processes the client's events while a hook runs, so that this machine's lease is renewed and its
 * report is sent. */
static uint64_t serve_client(void *data, int *ret_fd) {
    struct pull *pull = data;

    pull_resume_mirror(pull);
    login_refresh(&pull->invocation->route->login, pull->client);
    *ret_fd = raftkv_client_process(pull->client) < 0 ? -1 : raftkv_client_descriptor(pull->client);
    return reporter_advance(&pull->reporter);
}

static void join_rollout(struct pull *pull) {
    const struct arguments *arguments = pull->invocation->arguments;

    reporter_init(&pull->reporter, pull->prefix, pull->target.path,
                  MIN(MAX(arguments->timeout_ms, ABSENT_MIN_MS), ABSENT_MAX_MS));
    reporter_set_client(&pull->reporter, pull->client);
    pull->hooks.background = (struct job_background){serve_client, pull};
    if (arguments->one_at_a_time) {
        pull->hooks.command_timeout_ms =
            arguments->command_timeout_ms ?: COMMAND_TIMEOUT_DEFAULT_MS;
        pull_undo_interrupted_turn(pull);
    } else {
        pull->reporter.report.place = PLACE_NONE;
    }
    pull->reporter.report.held = held_version_load(&pull->target);
    pull->reporter.report.revision = pull->target.revision;
}

static int pull_until_signal(struct pull *pull) {
    pull->signals = follow_catch_signals(NULL);
    if (pull->signals < 0)
        return fail_local(pull->invocation, "%s", strerror(errno));
    join_rollout(pull);
    for (;;) {
        uint64_t report_at = reporter_advance(&pull->reporter);
        struct pollfd entries[] = {
            {.fd = pull->signals, .events = POLLIN},
            {.fd = raftkv_client_descriptor(pull->client), .events = POLLIN}};
        int r;

        pull_report_status(&pull->report, pull_turn_activity(pull));
        poll(entries, 2, loop_timeout(MIN(report_at, due_time(pull, next_step(pull)))));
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
    pull->hooks.shares_output = pull->report.awaits_command =
        pull->hooks.command && !arguments->one_at_a_time &&
        !shared_output_is_log(arguments->follow);
    pull->leaves_command = pull->target.command_due && !pull->hooks.command;
    sigprocmask(SIG_BLOCK, NULL, &pull->hooks.mask);
    if (pull_hooks_probe(&pull->hooks, pull->target.work, &failure) != 0) {
        pull_report_status(&pull->report, failure.message);
        return fail_usage(invocation, "%s", failure.message);
    }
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
        .due[PULL_TURN] = LOOP_NEVER,
        .turn = {.reporter = &pull.reporter},
    };
    int status;

    if (arguments->command_at != 2 || !prefix || !*arguments->positional[1])
        return fail_usage(invocation, "pull requires a PREFIX and a DIRECTORY that are not empty. "
                                      "Put \"--\" before the command.");
    if (invocation->route->bus)
        return fail_usage(invocation, "pull works only over TCP; remove --bus=.");
    if (arguments->one_at_a_time && !arguments->follow)
        return fail_usage(invocation, "--one-at-a-time requires --follow.");
    if (arguments->one_at_a_time && rollout_is_own_prefix(prefix))
        return fail_usage(invocation, "--one-at-a-time cannot be used below " ROLLOUT_ROOT ".");
    if (arguments->command_timeout_ms > 0 && !arguments->one_at_a_time)
        return fail_usage(invocation, "--command-timeout requires --one-at-a-time.");
    status = open_and_pull(&pull, arguments);
    turn_leave(&pull.turn);
    reporter_deinit(&pull.reporter);
    raftkv_mirror_free(pull.mirror);
    file_modes_deinit(&pull.modes.table);
    if (pull.endpoints)
        raftkv_client_free(pull.client);
    free(pull.endpoints);
    pull_report_deinit(&pull.report);
    pull_target_close(&pull.target);
    close_descriptor(&pull.signals);
    return status;
}
