#include "machine.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "advice.h"
#include "base/check.h"
#include "base/memory.h"
#include "admin.h"
#include "bursts.h"
#include "clients.h"
#include "copies.h"
#include "faults.h"
#include "holds.h"
#include "images.h"
#include "model_times.h"
#include "names.h"
#include "network.h"
#include "old_disks.h"
#include "node/parts.h"
#include "oracle.h"
#include "own_reads.h"
#include "probes.h"
#include "verifier.h"
#include "raft/member_internal.h"
#include "rot.h"
#include "scrapes.h"
#include "second_clusters.h"
#include "streams.h"
#include "watchers.h"

struct machine machines[MACHINES_MAX + 1];
unsigned machine_count;
void (*machine_opened)(struct machine *machine);

static struct machine *machine_of(struct host *host) {
    return container_of(host, struct machine, host.base);
}

bool machine_up(const struct machine *machine) {
    return machine->node && !machine->ghost && !machine_paused(machine);
}

struct machine *machine_of_address(const char *address) {
    struct machine *spare = &machines[machine_count + 1];

    if (spare->node && strcmp(spare->address, address) == 0)
        return spare;
    for (unsigned i = 1; i <= MACHINES_MAX; i++)
        if (strcmp(machines[i].address, address) == 0)
            return &machines[i];
    return NULL;
}

/* ---- time and chance ---- */

static uint64_t clock_now(const struct clock *clock) {
    return clock->then + (world_now() - clock->since) * clock->per_mille / 1000;
}

/* When the clock will say so. */
static uint64_t clock_reaches(const struct clock *clock, uint64_t time) {
    uint64_t now = clock_now(clock);

    return time <= now
               ? world_now()
               : world_now() + ((time - now) * 1000 + clock->per_mille - 1) / clock->per_mille;
}

static void clock_set(struct clock *clock, uint64_t time, unsigned per_mille) {
    *clock = (struct clock){.since = world_now(), .then = time, .per_mille = per_mille};
}

uint64_t machine_clock(const struct machine *machine) {
    return clock_now(&machine->clock) / MS + machine->host.clock_ahead;
}

uint64_t machine_clock_reaches(const struct machine *machine, uint64_t milliseconds) {
    return clock_reaches(&machine->clock, milliseconds * MS);
}

static uint64_t host_now(struct host *host) {
    return machine_clock(machine_of(host));
}

/* Virtual time stands still within a job, so its clock is ahead once it has used the disk. */
static struct {
    uint64_t sync_time, disk_calls;
} running_job;

static uint64_t host_microseconds(struct host *host) {
    const struct machine *machine = machine_of(host);

    if (!machine->sync_time)
        return host_now(host) * 1000;
    return clock_now(&machine->clock) + machine->host.clock_ahead * MS +
           (disk_descriptor_calls() != running_job.disk_calls ? running_job.sync_time : 0);
}

static uint64_t host_wall_clock(struct host *host) {
    return model_times_wall_clock(machine_of(host));
}

static uint64_t host_random(struct host *host) {
    (void)host;
    return chance();
}

struct waking {
    struct happening happening;
    struct machine *machine;
    uint64_t life;
};

static void schedule_waking(struct machine *machine, uint64_t time);

static void wake(struct happening *happening) {
    struct waking *waking = container_of(happening, struct waking, happening);
    struct machine *machine = waking->machine;
    bool current = waking->life == machine->life && happening->time == machine->wake_scheduled;

    if (current && machine_paused(machine)) {
        machine->wake_scheduled = machine->paused_until;
        world_at(machine->paused_until, happening, wake);
        return;
    }
    free(waking);
    if (!current)
        return;
    machine->wake_scheduled = UINT64_MAX;
    if (machine->host.wake_time > machine_clock(machine)) {
        schedule_waking(machine, machine->host.wake_time);
        return;
    }
    if (machine->woken_ms != world_now() / MS) {
        machine->woken_ms = world_now() / MS;
        machine->woken = 0;
    }
    must(++machine->woken < 200, "%s spins: it wants to be woken in the past", machine->name);
    machine->host.wake_time = UINT64_MAX;
    node_tick(machine->node);
    scrapes_check(machine);
    machine_turn(machine);
}

static void schedule_waking(struct machine *machine, uint64_t time) {
    struct waking *waking;
    uint64_t at;

    if (time == UINT64_MAX)
        return;
    at = time <= machine_clock(machine) ? world_now() + 1 : machine_clock_reaches(machine, time);
    if (at >= machine->wake_scheduled)
        return;
    waking = xcalloc(1, sizeof *waking);
    waking->machine = machine;
    waking->life = machine->life;
    machine->wake_scheduled = at;
    world_at(at, &waking->happening, wake);
}

static void host_wake_at(struct host *host, uint64_t time) {
    struct machine *machine = machine_of(host);

    machine->host.wake_time = time;
    if (!machine->ghost)
        schedule_waking(machine, time);
}

static void host_fatal(struct host *host, const char *reason) {
    struct machine *machine = machine_of(host);

    if (machine->ghost)
        return;
    record("%s ends", machine->name);
    remark("%s", reason); /* may name an address */
    oracle_fatal(machine, reason);
    machine->dying_of = "fatal";
}

/* ---- lanes ---- */

struct lane_turn {
    struct happening happening;
    struct machine *machine;
    uint64_t life;
    unsigned lane; /* below MACHINE_LANES */
};

static struct fake_lane *queue_of(struct machine *machine, unsigned lane) {
    return lane < LANE_COUNT ? &machine->host.lanes[lane]
                             : &machine->more_readers[lane - LANE_COUNT];
}

static const struct lane_timing *timing_of(const struct machine *machine, unsigned lane) {
    return &machine->lanes[MIN(lane, LANE_READERS)];
}

static void schedule_lane(struct machine *machine, unsigned lane, uint64_t delay,
                          void (*happen)(struct happening *happening)) {
    struct lane_turn *turn = xcalloc(1, sizeof *turn);

    turn->machine = machine;
    turn->life = machine->life;
    turn->lane = lane;
    world_after(delay, &turn->happening, happen);
}

static void note_disk_trouble(struct machine *machine) {
    const struct disk_faults *faults = disk_faults(machine->disk);

    machine->disk_trouble |=
        faults->log_full || faults->state_full || faults->write_failed || faults->read_failed;
}

/* Half of the jobs that allow it are attempted first, as on the loop thread of a daemon. */
static bool attempt(struct machine *machine, struct job *job) {
    uint64_t calls = disk_descriptor_calls();
    bool succeeded = job->attempt && world_now() % 2 == 0 && job->attempt(job);

    must(disk_descriptor_calls() == calls, "%s uses its disk on the loop thread", machine->name);
    return succeeded;
}

static void lane_done(struct happening *happening);

static void lane_run(struct happening *happening) {
    struct lane_turn *turn = container_of(happening, struct lane_turn, happening);
    struct machine *machine = turn->machine;
    const struct lane_timing *lane = timing_of(machine, turn->lane);
    unsigned number = turn->lane;
    bool current = turn->life == machine->life;
    uint64_t sync_time = 0;
    struct job *job;

    if (current && machine_paused(machine)) {
        world_at(machine->paused_until, happening, lane_run);
        return;
    }
    if (current && lane->hangs_until > world_now()) {
        world_after(100 * MS, happening, lane_run);
        return;
    }
    free(turn);
    if (!current)
        return;
    job = fake_lane_take(queue_of(machine, number));
    faults_before(machine, job);
    if (machine->sync_time && job == &machine->node->storage->persist_job)
        sync_time = machine->sync_time(machine);
    running_job.sync_time = sync_time;
    running_job.disk_calls = disk_descriptor_calls();
    if (!attempt(machine, job))
        job->run(job);
    running_job.sync_time = 0;
    note_disk_trouble(machine);
    if (disk_crashed(machine->disk)) {
        machine_crash(machine,
                      disk_faults(machine->disk)->sync_failed ? "a failed sync" : "a write");
        return;
    }
    if (!machine->second_cluster)
        oracle_ran(machine, job);
    schedule_lane(machine, number, sync_time + chance_latency(lane->latency_low, lane->latency_high),
                  lane_done);
}

/* A reader may start late, so that the state changes after its view was opened. */
static void lane_next(struct machine *machine, unsigned number) {
    if (machine->lane_uses[number].busy || !queue_of(machine, number)->first || machine->ghost)
        return;
    machine->lane_uses[number] = (struct lane_use){true, machine_clock(machine)};
    schedule_lane(machine, number,
                  number < LANE_READERS ? chance_between(1, 60) : chance_latency(1, 20 * MS),
                  lane_run);
}

static void lane_done(struct happening *happening) {
    struct lane_turn *turn = container_of(happening, struct lane_turn, happening);
    struct machine *machine = turn->machine;
    unsigned number = turn->lane;
    bool current = turn->life == machine->life;

    if (current && machine_paused(machine)) {
        world_at(machine->paused_until, happening, lane_done);
        return;
    }
    free(turn);
    if (!current)
        return;
    machine->lane_uses[number].busy = false;
    check(fake_lane_finish(queue_of(machine, number)));
    lane_next(machine, number);
    machine_turn(machine);
}

static void host_submit(struct host *host, enum lane lane, struct job *job) {
    struct machine *machine = machine_of(host);
    unsigned number = lane;

    while (lane == LANE_READERS && !machine->ghost && machine->lane_uses[number].busy)
        must(++number < MACHINE_LANES, "%s has more jobs than reader lanes", machine->name);
    fake_lane_add(queue_of(machine, number), job);
    lane_next(machine, number);
}

static uint64_t host_job_age(struct host *host, enum lane lane) {
    const struct machine *machine = machine_of(host);
    unsigned end = lane == LANE_READERS ? MACHINE_LANES : lane + 1;
    uint64_t age = 0;

    for (unsigned i = lane; i < end && !machine->ghost; i++)
        if (machine->lane_uses[i].busy)
            age = MAX(age, machine_clock(machine) - machine->lane_uses[i].since);
    return age;
}

/* For a dead machine, whose further jobs all go to the host's own lanes. */
static void drain_lanes(struct machine *machine) {
    for (unsigned i = LANE_COUNT; i < MACHINE_LANES; i++) {
        fake_lane_run(queue_of(machine, i));
        fake_lane_finish(queue_of(machine, i));
    }
    fake_host_drain(&machine->host);
}

static void reset_lanes(struct machine *machine) {
    for (unsigned i = 0; i < MACHINE_LANES; i++) {
        check(!queue_of(machine, i)->first && !queue_of(machine, i)->running);
        machine->lane_uses[i].busy = false;
    }
}

/* ---- life ---- */

static void set_addresses(struct machine *machine) {
    unsigned host = machine->number, port = 4711 + 2 * (unsigned)machine->moves;

    snprintf(machine->client_address, sizeof machine->client_address, "10.0.0.%u:%u", host, port);
    names_set_address(machine, port + 1);
}

/* Time, randomness and the network come from the simulation. */
static void init_host(struct fake_host *host) {
    fake_host_init(host, NULL, NULL, ALL_LANES);
    host->base.reader_lanes = READER_LANES;
    host->base.now = host_now;
    host->base.microseconds = host_microseconds;
    host->base.wall_clock = host_wall_clock;
    host->base.random = host_random;
    host->base.submit = host_submit;
    host->base.job_age = host_job_age;
    host->base.wake_at = host_wake_at;
    host->base.fatal = host_fatal;
    network_attach(&host->base);
}

void machine_init(struct machine *machine, unsigned number) {
    *machine = (struct machine){
        .number = number,
        .wake_scheduled = UINT64_MAX,
        .disk = disk_new(number),
        .clock = {.since = world_now(), .then = world_now(), .per_mille = 1000},
        .log_file_size = 16384u << chance_below(6),
        .log_batch_bytes = chance_one_in(2) ? chance_latency(50, 4096) : 0,
        .state_file_size = 1024u << chance_below(7),
        .state_table_size = 2048u << chance_below(7),
    };
    snprintf(machine->name, sizeof machine->name, "n%u", number);
    set_addresses(machine);
    snprintf(machine->directory, sizeof machine->directory, DISK_PREFIX "%u/data", number);
    init_host(&machine->host);
    machine->lanes[LANE_LOG].latency_low = 100;
    machine->lanes[LANE_LOG].latency_high = 20 * MS;
    machine->lanes[LANE_STATE].latency_low = 20;
    machine->lanes[LANE_STATE].latency_high = 5 * MS;
    machine->lanes[LANE_READERS].latency_low = 20;
    machine->lanes[LANE_READERS].latency_high = 5 * MS;
    machine->lanes[LANE_BACKGROUND].latency_low = 1 * MS;
    machine->lanes[LANE_BACKGROUND].latency_high = 500 * MS;
    machine->lanes[LANE_MERGE].latency_low = 1 * MS;
    machine->lanes[LANE_MERGE].latency_high = 100 * MS;
}

/* What has failed for good is never reported as done: a real process ends without closing. */
static void forget_work(struct node *node) {
    struct member *member = node->member;

    member->write.in_flight = member->apply.in_flight = member->apply.loading = false;
    member->snapshot.installing = false;
    for (size_t i = 0; i < member->send.sender_count; i++)
        member->send.senders[i].pipeline.loading = false;
    node->storage->compaction.under_way = node->storage->scrubbing.under_way = false;
    node->storage->install.under_way = node->storage->space.under_way =
        node->storage->merge.under_way = false;
}

static void bury(struct machine *machine) {
    struct disk_faults *faults = disk_faults(machine->disk);
    bool log_full = faults->log_full, state_full = faults->state_full;

    network_drop(machine);
    clients_lose(machine);
    watchers_lose(machine);
    admin_lose(machine);
    scrapes_lose(machine);
    holds_lose(machine);
    streams_lose(machine);
    bursts_lose(machine);
    faults->log_full = faults->state_full = false;
    network_fail_askings(machine);
    drain_lanes(machine);
    /* A write that waits for space comes when it is asked again. */
    for (int i = 0; i < 10 && node_is_busy(machine->node); i++) {
        machine->host.clock_ahead += 4000 * 1000;
        node_tick(machine->node);
        fake_host_drain(&machine->host);
    }
    forget_work(machine->node);
    machine->node = node_close(machine->node);
    network_fail_askings(machine);
    machine->host.clock_ahead = machine->paused_until = 0;
    reset_lanes(machine);
    disk_restart(machine->disk);
    faults->log_full = log_full;
    faults->state_full = state_full;
}

void machine_crash(struct machine *machine, const char *reason) {
    copies_lose(machine);
    record("%s crashes (%s)", machine->name, reason);
    machine->dying_of = NULL;
    machine->crashes++;
    disk_crash(machine->disk);
    machine->ghost = true;
    machine->life++;
    bury(machine);
    machine->ghost = false;
    oracle_died(machine);
}

static void node_stopped(void *data) {
    struct machine *machine = data;

    if (!machine->ghost)
        machine->dying_of = "it has stopped";
}

void machine_stop(struct machine *machine) {
    record("%s is to stop", machine->name);
    node_stop(machine->node, chance_latency(100, 10 * 1000), node_stopped, machine);
    machine_turn(machine);
}

void machine_wipe(struct machine *machine) {
    if (machine->node)
        machine_crash(machine, "its disk is wiped");
    advice_excuse(EXCUSE_DAMAGE);
    disk_wipe(machine->disk);
    old_disks_end(machine);
    own_reads_forget(machine);
    machine->bootstrap = false;
}

void machine_move(struct machine *machine) {
    if (machine->node)
        machine_crash(machine, "it moves");
    machine->moves++;
    set_addresses(machine);
}

void machine_take_alias(struct machine *machine) {
    if (machine->node)
        machine_crash(machine, "it takes its other name");
    machine->advertises_ip = !machine->advertises_ip;
    set_addresses(machine);
}

void machine_pause(struct machine *machine, uint64_t microseconds) {
    record("%s is paused for %llu us", machine->name, (unsigned long long)microseconds);
    machine->paused_until = machine->excused_until = world_now() + microseconds;
}

uint64_t machine_excuse(const struct machine *machine, uint64_t deadline) {
    return machine->excused_until > deadline ? machine->excused_until : deadline;
}

void machine_jump(struct machine *machine, uint64_t milliseconds) {
    /* What is due now, was not a moment before. */
    if (machine->excused_until < world_now())
        machine->excused_until = world_now();
    record("%s's clock jumps by %llu ms", machine->name, (unsigned long long)milliseconds);
    clock_set(&machine->clock, clock_now(&machine->clock) + milliseconds * MS,
              machine->clock.per_mille);
    if (machine->node)
        schedule_waking(machine, machine->host.wake_time);
}

void machine_drift(struct machine *machine, unsigned per_mille) {
    record("%s's clock runs at %u/1000", machine->name, per_mille);
    clock_set(&machine->clock, clock_now(&machine->clock), per_mille);
    if (machine->node)
        schedule_waking(machine, machine->host.wake_time);
}

void machine_crash_at_write(struct machine *machine, uint64_t operations) {
    disk_crash_after(machine->disk, operations);
}

static void list_all(const struct machine *machine, char ret[static INITIAL_CLUSTER_SIZE]) {
    ret[0] = '\0';
    for (unsigned i = 1; i <= machine_count; i++)
        if (machine->initial_cluster || (machine->lists_itself && i == machine->number))
            ret += sprintf(ret, "%s=%s ", machines[i].name, machines[i].address);
}

void machine_start(struct machine *machine) {
    char initial_cluster[INITIAL_CLUSTER_SIZE];
    char others[2 * MACHINES_MAX * (sizeof machine->address + 1)];
    struct node_options options = {
        .name =
            machine->changes_name ? machines[chance_between(1, machine_count)].name : machine->name,
        .adapts_name = machine->changes_name,
        .data_directory = machine->directory,
        .peer_address = machine->address,
        .client_address = machine->client_address,
        .bootstrap = machine->bootstrap,
        .bootstrap_wait_ms = machine->bootstrap_wait_ms,
        .join = machine->joins && !machine->bootstrap ? others : "",
        .hints = names_are_used() ? others : NULL,
        .initial_cluster = initial_cluster,
        .initial_cluster_token = machine->token,
        .allow_join = machine->allow_join,
        .election_timeout = 1000,
        .heartbeat = 100,
        .state_cache_size = 160 * 1024,
        .entry_cache_size = 8192u << (unsigned)machine->name[1] % 4,
        .log_file_size = machine->log_file_size,
        .log_batch_bytes = machine->log_batch_bytes,
        .state_file_size = machine->state_file_size,
        .state_table_size = machine->state_table_size,
        .snapshot_entries = machine->snapshot_entries,
        .trailing_entries = machine->trailing_entries,
        .snapshot_chunk_bytes = machine->snapshot_chunk_bytes,
        .auto_promote_voters = machine->auto_promote_voters,
        .auto_promote_after = machine->auto_promote_after,
        .history_ms = machine->history_ms,
        .history_changes = machine->history_changes,
        .history_revisions = machine->history_revisions,
        .history_bytes = machine->history_bytes,
        .history_keeps_recent = machine->history_keeps_recent,
        .quota_bytes = machine->quota_bytes,
        .read_slice_work = machine->number % 2 ? 20 : 0, /* a few keys, or the default */
        .reserve_bytes = machine->reserve_bytes,
        .delete_step_keys = machine->delete_step_keys,
        .repair = machine->repair,
    };
    struct disk_faults *faults = disk_faults(machine->disk);
    struct failure failure = {0};
    int result;

    check(!machine->node);
    second_clusters_make_way(machine);
    faults->write_failed = faults->read_failed = false;
    names_list_others(machine, others, sizeof others);
    list_all(machine, initial_cluster);
    rot_configure(machine, &options);
    machine->life++;
    machine->starts++;
    machine->wake_scheduled = machine->host.wake_time = UINT64_MAX;
    result = node_open(&machine->node, &machine->host.base, &options, &failure);
    if (result == 0)
        verifier_prepare(machine);
    if (result == 0)
        scrapes_prepare(machine);
    if (result == 0 && machine_opened)
        machine_opened(machine);
    if (result == 0 && machine->etcd_access_rules)
        service_use_etcd_access_rules(node_service(machine->node));
    note_disk_trouble(machine);
    if (disk_crashed(machine->disk)) {
        if (result == 0) {
            machine_crash(machine, "a write at its start");
            return;
        }
        record("%s crashes (a write at its start)", machine->name);
        machine->life++;
        disk_restart(machine->disk);
        return;
    }
    if (result != 0 && machine->disk_trouble) {
        record("%s does not start", machine->name);
        remark("%s", failure.message); /* may name an address */
        machine->life++;
        return;
    }
    if (result != 0)
        disk_describe(machine->disk);
    must(result == 0, "%s does not start: %s", machine->name, failure.message);
    machine->disk_trouble = machine->damaged;
    note_disk_trouble(machine);
    record("%s starts: member %016" PRIx64 ", run %" PRIu64, machine->name,
           node_identity(machine->node)->member_id, node_identity(machine->node)->incarnation);
    images_started(machine);
    if (!machine->second_cluster)
        oracle_started(machine);
    machine_turn(machine);
}

void machine_turn(struct machine *machine) {
    if (!machine_up(machine))
        return;
    if (!machine->dying_of)
        node_flush(machine->node);
    if (!machine->dying_of)
        probes_check(machine);
    if (machine->dying_of) {
        machine_crash(machine, machine->dying_of);
        return;
    }
    advice_check_alarms(machine);
    own_reads_look(machine);
    if (machine->second_cluster) {
        second_clusters_look(machine);
        return;
    }
    must(node_exit(machine->node) != NODE_EXIT_SECOND_CLUSTER, "%s takes its cluster for a second one",
         machine->name);
    if (node_exit(machine->node) == NODE_EXIT_REOPEN) {
        machine_crash(machine, "it must be opened again");
        return;
    }
    if (images_are_active()) {
        images_look(machine);
        return;
    }
    if (old_disks_found(machine)) {
        machine_wipe(machine);
        return;
    }
    if (node_exit(machine->node) == NODE_EXIT_COPY) {
        must(machine->number > machine_count, "%s takes its disk for a copy", machine->name);
        machine_crash(machine, "it is a copy");
        return;
    }
    /* A copy starts with the alarms of its original. */
    if (machine->number <= machine_count && !machine->damaged)
        rot_check(machine);
    oracle_look(machine);
}
