/*
 * raftkv-turn restart UNIT SCRIPT  restarts a node in its turn, with SCRIPT --check and --now
 * raftkv-turn reboot               reboots this machine in its node's turn
 * raftkv-turn release UNIT         after a boot, gives the turn back once the node has a leader
 *
 * Each is the main process of a unit, which shows the reason for a wait as its status.
 */
#include <errno.h>
#include <signal.h>
#include <spawn.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <systemd/sd-daemon.h>
#include <unistd.h>

#include "cluster/turn_key.h"
#include "base/memory.h"
#include "base/without_const.h"
#include "turn/system.h"
#include "turn/turn.h"

enum {
    WELL_AFTER_MS = 5000,
    SHUTDOWN_BEGINS_MS = 10000,
    REPORT_AGAIN_MS = 24 * 3600 * 1000,
};

struct job {
    struct turn turn;
    struct turn_facts facts;
    struct unit_facts unit;
    uint32_t pid;           /* of a restart: the process to replace */
    uint64_t running_since; /* transport_now() */
    uint64_t report_at;     /* when a wait goes to the journal */
};

static volatile sig_atomic_t is_cancelled;

static void cancel(int) {
    is_cancelled = true;
}

__attribute__((format(printf, 1, 2))) static int fail(const char *format, ...) {
    va_list arguments;

    va_start(arguments, format);
    vfprintf(stderr, format, arguments);
    va_end(arguments);
    fputc('\n', stderr);
    return EXIT_FAILURE;
}

/* Every step that changes the machine is a program, and none starts once the job is cancelled. */
static bool run(const char *program, const char *first, const char *second) {
    const char *const words[] = {program, first, second, NULL};
    int status = -1;
    pid_t child;
    int error;

    if (is_cancelled)
        return false;
    error = posix_spawnp(&child, program, NULL, NULL, without_const(words), environ);
    if (error != 0)
        fail("Cannot run %s: %s.", program, strerror(error));
    while (error == 0 && waitpid(child, &status, 0) < 0 && errno == EINTR)
        ;
    return status == 0;
}

/* Shows why the job waits, and lets a second pass. */
static void pause_for(struct job *job, const char *state, const char *reason, const char *detail) {
    _cleanup_free_ char *text = xasprintf("%s %s: %s%s%s", job->turn.unit, state, reason,
                                          *reason && *detail ? ": " : "", detail);

    sd_notifyf(false, "STATUS=%s", text);
    if (transport_now() >= job->report_at) {
        fail("%s", text);
        job->report_at = transport_now() + REPORT_AGAIN_MS;
    }
    if (!is_cancelled)
        sleep(1);
}

/* Returns false if the job is cancelled. */
static bool look_at_unit(struct job *job) {
    while (!is_cancelled && !unit_get_facts(job->turn.unit, &job->unit))
        sleep(1);
    return !is_cancelled;
}

/* ---- before the stop ---- */

/* Gathers the facts, and renews the turn. Call look_at_unit() first. */
static enum turn_verdict judge(struct job *job) {
    struct turn_facts *facts = &job->facts;

    facts->is_starting = !unit_is_running(&job->unit);
    /* A machine never reboots without a turn for lack of a bus. */
    facts->has_no_bus = !job->facts.reboots && process_has_no_bus(job->unit.pid);
    facts->cluster = facts->has_no_bus ? (struct cluster_facts){0} : turn_look(&job->turn);
    facts->had_leader |= facts->cluster.has_leader;
    facts->had_enough_voters |= facts->cluster.meant_voters >= TURN_VOTERS_MIN;
    facts->has_turn = facts->cluster.is_spare && turn_keep(&job->turn);
    /* After the node's answers, which may take seconds. */
    facts->is_inhibited = job->facts.reboots && system_inhibits_reboot();
    if (facts->is_starting)
        job->running_since = transport_now();
    facts->running_ms = transport_now() - job->running_since;
    facts->turn_ms = facts->has_turn ? transport_now() - job->turn.taken_at : 0;
    return turn_decide(facts);
}

/* Returns false if the job is cancelled, or the node has been stopped or restarted in another way.
 */
static bool await_turn(struct job *job) {
    static const char *const reasons[] = {
        [TURN_TAKE] = "",
        [TURN_KEEP] = "it has the turn, and makes sure that the voters stay well",
        [TURN_WAIT_INHIBITED] = "the reboot is inhibited, or packages are being installed",
        [TURN_WAIT_STARTING] = "it is stopped, or still starting",
        [TURN_WAIT_SILENT] = "it does not answer on the bus",
        [TURN_WAIT_REPAIR] = "it is being repaired",
        [TURN_WAIT_LEADER] = "it has no leader",
        [TURN_WAIT_MEMBERS] = "it cannot tell how its cluster is",
        [TURN_WAIT_VOTERS] = "its cluster has fewer than three voters for now",
        [TURN_WAIT_HEALTH] = "not all voters are well",
    };

    while (look_at_unit(job) && (job->facts.reboots || job->unit.pid == job->pid)) {
        enum turn_verdict verdict = judge(job);

        if (verdict == TURN_GO)
            return true;
        if (verdict != TURN_KEEP)
            turn_release(&job->turn);
        if (verdict == TURN_TAKE && turn_take(&job->turn, job->facts.reboots))
            verdict = TURN_KEEP;
        pause_for(job,
                  job->facts.reboots ? "does not let the machine reboot yet"
                                     : "is not restarted yet",
                  reasons[verdict],
                  verdict == TURN_TAKE || verdict == TURN_WAIT_HEALTH ? job->turn.problems : "");
    }
    return false;
}

/* ---- after the start ---- */

/* Returns NULL if the node is back, or else why it is not. */
static const char *examine_return(struct job *job, const char **ret_detail) {
    struct cluster_facts cluster;

    *ret_detail = "";
    if (job->unit.pid == job->pid || !unit_is_running(&job->unit)) {
        *ret_detail = job->unit.status;
        return job->unit.sub;
    }
    if (process_has_no_bus(job->unit.pid))
        return NULL;
    cluster = turn_look(&job->turn);
    /* A node that was silent before its restart may be unable to use the bus. */
    if (!cluster.answers && !job->facts.cluster.answers)
        return NULL;
    if (!job->facts.had_enough_voters && (cluster.has_leader || cluster.is_outsider))
        return NULL;
    if (!cluster.has_leader)
        return cluster.answers ? "it has no leader" : "it does not answer on the bus";
    *ret_detail = job->turn.problems;
    return cluster.is_well ? NULL : "it is not well yet";
}

/* Returns an exit status. The other members judge the rest of the cluster themselves. */
static int await_return(struct job *job) {
    uint64_t well_since = 0;

    job->report_at = transport_now() + TURN_PATIENCE_MS;
    while (look_at_unit(job)) {
        const char *reason, *detail;

        /* The old process runs on until the services that require it have stopped. */
        if (job->unit.pid == job->pid)
            (void)turn_keep(&job->turn);
        if (unit_is_down(&job->unit))
            return fail("%s has failed to start again, and is down.", job->turn.unit);
        reason = examine_return(job, &detail);
        well_since = reason ? 0 : well_since ?: transport_now();
        if (!reason &&
            (!job->facts.had_enough_voters || transport_now() - well_since >= WELL_AFTER_MS))
            break;
        pause_for(job, "is not back after its restart",
                  reason ?: "it has to stay well for a moment", detail);
    }
    return EXIT_SUCCESS;
}

/* ---- the jobs ---- */

static int restart(struct job *job, const char *script) {
    if (!look_at_unit(job) || (job->pid = job->unit.pid) == 0)
        return EXIT_SUCCESS;
    /* systemd delays the check while a unit that is ordered after the node stops, so the turn may
     * have passed by its end. */
    do {
        if (!await_turn(job))
            return EXIT_SUCCESS;
        if (!run(script, "--check", job->turn.unit))
            return is_cancelled ? EXIT_SUCCESS : EXIT_FAILURE;
    } while (!look_at_unit(job) || job->unit.pid != job->pid || judge(job) != TURN_GO);
    if (!run(script, "--now", job->turn.unit) && !is_cancelled)
        return EXIT_FAILURE;
    return await_return(job);
}

/* A restart that systemd has queued goes on without this program, so it keeps the turn until the
 * lease ends. */
static int run_restart(struct job *job, const char *script) {
    int status = restart(job, script);

    if (!is_cancelled || (unit_get_facts(job->turn.unit, &job->unit) && !job->unit.has_job))
        turn_release(&job->turn);
    return status;
}

/* Returns whether the machine goes down. The shutdown stops this program too. */
static bool await_shutdown(void) {
    uint64_t seen_at = transport_now();

    while (!is_cancelled && transport_now() - seen_at < SHUTDOWN_BEGINS_MS) {
        sleep(1);
        if (is_cancelled || system_goes_down())
            seen_at = transport_now();
    }
    return is_cancelled && system_goes_down();
}

static int reboot_in_turn(struct job *job) {
    while (await_turn(job)) {
        if (job->facts.has_turn && !turn_make_permanent(&job->turn)) {
            turn_release(&job->turn);
            continue;
        }
        /* The shutdown may end systemctl before that has reported its success. */
        if ((run("systemctl", "reboot", NULL) || is_cancelled) && await_shutdown())
            return EXIT_SUCCESS;
        break;
    }
    if (!turn_release(&job->turn))
        return fail("The turn could not be given back: %s Run \"raftkvctl delete " TURN_KEY "\".",
                    job->turn.problems);
    return is_cancelled ? EXIT_SUCCESS : fail("The reboot has failed, or was cancelled.");
}

static int run_reboot(struct job *job) {
    _cleanup_free_ char *unit = NULL;
    int count = system_find_nodes(&unit);

    if (count < 0)
        return fail("Cannot list the nodes of this machine: %s.", strerror(-count));
    if (count != 1)
        return fail("A reboot in turn needs exactly one running or enabled raftkv@.service, but "
                    "this machine "
                    "has %d. To reboot without a turn, run \"systemctl reboot\".",
                    count);
    job->turn.unit = unit;
    job->facts.reboots = true;
    if (look_at_unit(job) && process_has_no_bus(job->unit.pid))
        return fail("%s is not on the system bus, so it cannot take turns.", unit);
    sd_notify(false, "READY=1");
    return reboot_in_turn(job);
}

/* It does not wait for the node to be well. The other members do that themselves, and a restart of
 * the node, which needs the turn, may be the remedy. */
static int run_release(struct job *job) {
    /* A node may wait for its cluster for any time, and that is not this unit's error. */
    job->report_at = UINT64_MAX;
    while (look_at_unit(job) && !unit_is_down(&job->unit) && !process_has_no_bus(job->unit.pid) &&
           !(turn_look(&job->turn).has_leader && turn_release_leftover(&job->turn)))
        pause_for(job, "may still have the turn of a reboot", "it has no leader", "");
    return EXIT_SUCCESS;
}

int main(int argc, char **argv) {
    const struct sigaction action = {.sa_handler = cancel};
    const uint64_t now = transport_now();
    struct job job = {.running_since = now, .report_at = now + TURN_PATIENCE_MS};
    int status;

    sigaction(SIGINT, &action, NULL);
    sigaction(SIGTERM, &action, NULL);
    sigaction(SIGHUP, &action, NULL);
    job.turn.unit = argc > 2 ? argv[2] : NULL;
    if (argc == 4 && strcmp(argv[1], "restart") == 0)
        status = run_restart(&job, argv[3]);
    else if (argc == 2 && strcmp(argv[1], "reboot") == 0)
        status = run_reboot(&job);
    else if (argc == 3 && strcmp(argv[1], "release") == 0)
        status = run_release(&job);
    else
        status = fail(
            "This program is for the units raftkv-restart@.service and raftkv-reboot.service.");
    turn_deinit(&job.turn);
    return status;
}
