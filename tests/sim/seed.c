#include "replaced_clusters.h"
#include "seed.h"

#include <signal.h>
#include <stdio.h>
#include <sys/param.h>
#include <string.h>

#include <db.h>

#include "admin.h"
#include "advice.h"
#include "archiver.h"
#include "bursts.h"
#include "clients.h"
#include "copies.h"
#include "excuses.h"
#include "faults.h"
#include "images.h"
#include "impairments.h"
#include "last_backups.h"
#include "ledger.h"
#include "holds.h"
#include "machine.h"
#include "model_times.h"
#include "names.h"
#include "network.h"
#include "old_disks.h"
#include "oracle.h"
#include "outages.h"
#include "rights.h"
#include "rot.h"
#include "serving.h"
#include "sessions.h"
#include "store/log/log.h"
#include "store/fs/hooks.h"
#include "strays.h"
#include "streams.h"
#include "trickles.h"
#include "verifier.h"
#include "watchers.h"

enum { SETTLE_S = 60 };

static void on_signal(int number) {
    record_print_last();
    printf("the simulated code ended the process: %s\n", strsignal(number));
    fflush(stdout);
    signal(number, SIG_DFL);
    raise(number);
}

static void run_until(uint64_t time) {
    while (world_now() < time)
        must(world_step(), "nothing is left to happen");
}

static bool run_while(bool (*condition)(void), uint64_t time) {
    uint64_t end = world_now() + time;

    while (condition()) {
        if (world_now() > end)
            return false;
        must(world_step(), "nothing is left to happen");
    }
    return true;
}

static bool not_formed(void) {
    return !admin_formed();
}

static bool not_settled(void) {
    return !admin_settled();
}

static bool clients_busy(void) {
    return !clients_idle();
}

static bool watchers_behind(void) {
    return !watchers_complete();
}

static bool last_write_done;

static bool not_written(void) {
    struct machine *leader = oracle_leader();
    static bool under_way;

    if (last_write_done)
        return false;
    if (leader && !under_way) {
        under_way = true;
        clients_write(leader, &last_write_done);
    }
    if (under_way && clients_idle() && !last_write_done)
        under_way = false;
    return !last_write_done;
}

static bool disagree(void) {
    return !oracle_agree();
}

/* One by one the others come later, if at all. */
static unsigned first_voters(void) {
    if (faults_want_five())
        return 5;
    if (chance_one_in(10))
        return 1;
    return 3 + 2 * (unsigned)chance_below((machine_count - 3) / 2 + 1);
}

enum { LONG_HISTORY_BYTES = 128 * 1024 };

/* A long history in the smallest files and chunks would have thousands of each, and every chunk
 * seeks in every file. Such a seed takes a hundred times as long as others. */
static void coarsen(struct machine *machine) {
    machine->state_file_size = MAX(machine->state_file_size, 16 * 1024);
    machine->state_table_size = MAX(machine->state_table_size, 16 * 1024);
    if (machine->snapshot_chunk_bytes != 0)
        machine->snapshot_chunk_bytes = MAX(machine->snapshot_chunk_bytes, 1024);
}

static void allow_repairs(struct machine *machine) {
    machine->repair = REPAIR_YES;
    machine->never_scrubs = true;
    coarsen(machine);
}

static void begin(uint64_t seed) {
    /* Values; then the files of the log have to be too. */
    bool large = chance_one_in(4) && !faults_want_cuts();
    struct clients_options clients = {
        .count = (unsigned)chance_between(1, 12),
        .pause = chance_latency(1 * MS, 2 * SECOND),
        .requests = {.keys = (unsigned)chance_between(1, 12),
                     .value_max = large ? 200 * 1024 : 8 * 1024},
    };

    /* Silent voters lose their places to non-voters. */
    unsigned voters = chance_one_in(2) ? (unsigned)chance_between(1, 4) : 0;
    uint64_t silence = chance_latency(300, 5000);            /* ms */
    bool compacts = !chance_one_in(3) || faults_want_cuts(); /* followers are behind the log */
    uint32_t step = chance_one_in(3) ? (uint32_t)chance_between(1, 3) : 0; /* of range deletes */
    uint64_t history_ms = chance_one_in(2) ? chance_between(2000, 30000) : 0;
    uint64_t history_changes = chance_one_in(3) ? chance_latency(1, 1000) : 0;
    uint64_t history_bytes = chance_one_in(2) ? chance_latency(4096, 1024 * 1024) : 0;
    bool joins = chance_one_in(3);
    enum join_policy allow_join = joins ? (enum join_policy)chance_below(JOIN_VOTER + 1) : JOIN_ASK;

    oracle_init();
    if (chance_one_in(2))
        model_times_disable();
    if (compacts && chance_one_in(2))
        clients.requests.keys = (unsigned)chance_between(1, MODEL_KEYS_MAX);
    /* Their answers are remembered, which have to be small. */
    if (!large && !chance_one_in(3)) {
        clients.sessions = (unsigned)chance_between(1, clients.count);
        clients.requests.value_max = 1024;
        if (clients.requests.keys > KEYS_BESIDE_LOCKS)
            clients.requests.keys = KEYS_BESIDE_LOCKS;
    }
    machine_count = (unsigned)(chance_one_in(2) ? 3 : chance_between(3, MACHINES_MAX - 1));
    if (faults_want_five())
        machine_count = 5;
    for (unsigned i = 1; i <= machine_count; i++) {
        machine_init(&machines[i], i);
        machines[i].bootstrap = i == 1;
        if (large)
            machines[i].log_file_size *= 32;
        if (compacts) {
            machines[i].snapshot_entries = chance_latency(5, 500);
            machines[i].trailing_entries = chance_latency(1, 300);
            machines[i].snapshot_chunk_bytes = chance_latency(50, 16 * 1024);
        }
        machines[i].auto_promote_voters = voters;
        machines[i].auto_promote_after = silence;
        machines[i].delete_step_keys = step;
        machines[i].history_ms = history_ms;
        machines[i].history_changes = history_changes;
        machines[i].host.wall_clock_error = (int64_t)chance_below(3000);
        machines[i].history_bytes = history_bytes;
        if (history_bytes == 0 || history_bytes > LONG_HISTORY_BYTES)
            coarsen(&machines[i]);
        machines[i].joins = joins;
        machines[i].allow_join = allow_join;
        if (images_are_active())
            allow_repairs(&machines[i]);
    }
    if (!images_are_active())
        outages_start(seed);
    for (unsigned i = 1; i <= machine_count; i++)
        machine_start(&machines[i]);
    admin_start(first_voters(), !chance_one_in(images_are_active() ? 2 : 4));
    if (chance_one_in(2) && !images_are_active())
        must(run_while(not_formed, 60 * (uint64_t)SECOND), "the members can't be added");
    if (!images_are_active()) {
        clients_start(&clients);
        watchers_start(&clients.requests);
    }
    faults_start();
}

/* Several members may be left to add, and each may need a snapshot in very small chunks. So each
 * new voter gets the full time. */
static bool settle_members(uint64_t limit) {
    for (unsigned i = 0; i < machine_count; i++) {
        unsigned voters = admin_voters();

        if (run_while(not_settled, limit))
            return true;
        if (admin_voters() <= voters)
            break;
    }
    return false;
}

/* An archive may be hundreds of small pages behind, and pauses after each node that refuses it. */
static bool complete_archive(uint64_t limit) {
    for (uint64_t last = oracle_committed(), before = archiver_revision();
         !run_while(archiver_behind, limit); before = archiver_revision())
        if (archiver_revision() == before || before >= last)
            return false;
    return true;
}

/* Once faults have stopped, the cluster comes together within a bounded time. */
static void converge(uint64_t seed) {
    const uint64_t limit = SETTLE_S * (uint64_t)SECOND;

    faults_stop();
    trickles_stop();
    admin_stop();
    rights_stop();
    verifier_stop();
    holds_stop();
    streams_stop();
    rot_stop();
    bursts_stop();
    outages_stop();
    must(run_while(outages_linger, 2 * limit), "a member does not recover from read errors");
    must(settle_members(limit), "members can't be changed after all faults have stopped");
    clients_stop();
    must(run_while(clients_busy, limit), "requests stay without an answer");
    must(run_while(not_written, limit), "no write succeeds after all faults have stopped");
    must(run_while(verifier_urls_missing, limit), "a member does not publish its etcd URL");
    must(run_while(disagree, limit), "the nodes do not come to the same state");
    serving_check(limit);
    serving_check_links();
    must(run_while(bursts_leave_work, limit), "a leader still counts writes that have ended");
    archiver_stop();
    must(complete_archive(limit), "an archive does not get the last changes");
    watchers_stop();
    must(run_while(watchers_behind, limit), "a watch is not sent the last changes");
    must(run_while(holds_remain, limit), "a revision stays pinned after all reads have ended");
    outages_finish();
    last_backups_check();
    impairments_check(seed);
    clients_check();
    rot_converge();
    impairments_check_tie_breakers(seed);
    outages_strike_leader();
    must(run_while(outages_linger, 2 * limit), "an alarm outlasts the read errors");
    replaced_clusters_check();
}

static void gather(struct figures *ret) {
    const struct clients_figures *clients = clients_figures();
    const struct watchers_figures *watchers = watchers_figures();
    const struct network_figures *network = network_figures();
    const struct faults_figures *faults = faults_figures();
    const struct oracle_figures *oracle = oracle_figures();

    *ret = (struct figures){
        .count =
            {
                [FIGURE_EVENTS] = world_event_count(),
                [FIGURE_MESSAGES] = network->messages,
                [FIGURE_ENTRIES] = oracle_committed(),
                [FIGURE_ACKNOWLEDGED] = clients->acknowledged + ledger_count(),
                [FIGURE_REFUSED] = clients->refused,
                [FIGURE_UNKNOWN] = clients->unknown,
                [FIGURE_READS] = clients->reads,
                [FIGURE_HELD_READS] = holds_count() + streams_count(),
                [FIGURE_TRANSACTIONS] = clients->transactions,
                [FIGURE_CONDITIONS] = clients->conditions,
                [FIGURE_LEASES] = sessions_count(),
                [FIGURE_AGAIN] = clients->again,
                [FIGURE_WATCHES] = watchers->watches,
                [FIGURE_WATCHED] = watchers->changes,
                [FIGURE_PARTITIONS] = faults->partitions,
                [FIGURE_PAUSES] = faults->pauses,
                [FIGURE_CLOCKS] = faults->jumps + faults->drifts,
                [FIGURE_DAMAGED] = network->damaged,
                [FIGURE_STRAYS] = strays_count(),
                [FIGURE_FULL] = faults->full,
                [FIGURE_CHANGES] = admin_figures()->done,
                [FIGURE_ANNOUNCEMENTS] = network->announcements,
                [FIGURE_ACCEPTED] = admin_figures()->accepted,
                [FIGURE_WIPES] = admin_figures()->wiped,
                [FIGURE_MOVES] = faults->moves,
                [FIGURE_COPIES] = copies_count(),
                [FIGURE_OLD_DISKS] = old_disks_count() + images_count(),
                [FIGURE_STOPS] = faults->stops,
                [FIGURE_CUTS] = oracle->cuts,
                [FIGURE_INSTALLS] = oracle->installs,
                [FIGURE_TABLE_FLUSHES] = oracle->flushes,
                [FIGURE_SEEDS] = 1,
                [FIGURE_IMAGE_SEEDS] = images_are_active(),
            },
    };
    excuses_gather(ret);
    for (unsigned i = 1; i <= machine_count; i++) {
        const struct disk_figures *disk = disk_figures(machines[i].disk);

        ret->count[FIGURE_CRASHES] += machines[i].crashes;
        ret->count[FIGURE_SHORT_WRITES] += disk->short_writes;
        ret->count[FIGURE_FAILED] += disk->failures;
    }
}

static void run_with_one_history(uint64_t seed, unsigned seconds) {
    if (faults_are_named() ? faults_want_names() : seed % 7 == 0) {
        names_start();
        network_options.has_proxies = true;
    }
    verifier_start(seed);
    rot_start(seed);
    begin(seed);
    rights_start(seed);
    holds_start(seed);
    archiver_start(seed);
    streams_start(seed);
    bursts_start(seed);
    run_until(world_now() + seconds * (uint64_t)SECOND);
    converge(seed);
}

static void run_with_images(uint64_t seed, unsigned seconds) {
    oracle_stop();
    images_start();
    begin(seed);
    run_until(world_now() + seconds * (uint64_t)SECOND);
    faults_stop();
    trickles_stop();
    admin_stop();
    images_converge(SETTLE_S * (uint64_t)SECOND);
}

void seed_run(uint64_t seed, unsigned seconds, bool trace, struct figures *ret) {
    uint64_t begun;

    world_init(seed, trace);
    begun = world_now();
    advice_watch_journal();
    signal(SIGABRT, on_signal);
    signal(SIGSEGV, on_signal);
    store_hooks_init();
    images_choose(seed);
    trickles_start(seed);
    if (images_are_active())
        run_with_images(seed, seconds);
    else
        run_with_one_history(seed, seconds);
    gather(ret);
    ret->count[FIGURE_SECONDS] = (world_now() - begun) / SECOND;
}
