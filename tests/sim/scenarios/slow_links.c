/*
 * Large values and a snapshot on links of 0.5 to 1 Mbit/s, with round trips of up to 300 ms. The
 * leader and its followers must hear each other all the time, the term must stay, and each transfer
 * must take about the bytes and the time that it needs. The links are so slow because the oracle
 * reads the whole state after each write. A lease must last while its renewals wait behind a value.
 */
#include <inttypes.h>

#include "admin.h"
#include "network.h"
#include "oracle.h"
#include "requests.h"
#include "scenario.h"

enum {
    VALUES = 2,
    VALUE_MIN = 300 * 1000,
    VALUE_MAX = 500 * 1000,
    SMALL_KEY = VALUES,
    SILENCE_MAX_MS = 250, /* two heartbeats, and the variation of the delay */
    CHATTER = 1000,       /* bytes a second of heartbeats and small writes */
    LEEWAY = 3 * SECOND,  /* for round trips, disks and new connections */
    SMALL_EVERY = 500 * MS,
    TTL_MS = 2000,
};

static struct {
    struct machine *leader;
    uint64_t term, bandwidth;
    bool watched[MACHINES_MAX + 1];
    uint64_t puts;
    uint64_t target; /* the index that the absent member has to reach */
    bool stored;
    uint64_t lease;
    bool holds_lease, awaits_lease;
} story;

static struct member_view view_of(const struct machine *machine) {
    struct member_view view;

    member_get_view(node_member(machine->node), &view);
    return view;
}

static void check_contact(const struct machine *follower) {
    struct member_statistics statistics;
    uint64_t match, last_contact = 0;

    member_get_statistics(node_member(follower->node), &statistics);
    must(machine_clock(follower) - statistics.leader_heard <= SILENCE_MAX_MS,
         "%s does not hear its leader", follower->name);
    member_progress(node_member(story.leader->node), view_of(follower).id, &match, &last_contact);
    must(machine_clock(story.leader) - last_contact <= SILENCE_MAX_MS,
         "the leader does not hear %s", follower->name);
}

void scenario_check(void) {
    if (!story.leader)
        return;
    must(view_of(story.leader).state == MEMBER_LEADER && view_of(story.leader).term == story.term,
         "a connected majority has lost its leader");
    for (unsigned i = 1; i <= machine_count; i++)
        if (story.watched[i])
            check_contact(&machines[i]);
}

static void ignore_response(void *data, const Raftkv__V1__Response *response) {
    (void)data, (void)response;
}

static void note_stored(void *data, const Raftkv__V1__Response *response) {
    (void)data;
    must(response && !response->error, "a large put fails");
    story.stored = true;
}

static void put(struct machine *machine, unsigned key, size_t size, service_reply reply) {
    Raftkv__V1__Request *request = requests_put(++story.puts, key, size);

    request->timeout_ms = 30 * 1000;
    scenario_ask(machine, request, reply);
    requests_free(request);
}

static void note_lease(void *data, const Raftkv__V1__Response *response) {
    (void)data;
    must(!response->error, "a request for a lease fails: %s", response->error->message);
    if (story.lease == 0)
        story.lease = response->grant_lease->lease;
    else
        must(response->renew_leases->n_ended == 0, "a lease expires while its renewal waits");
    story.awaits_lease = false;
}

/* Grants or renews the lease, like a client that has at most one request in flight. */
static void hold_lease(void) {
    Raftkv__V1__Request *request;

    if (story.awaits_lease)
        return;
    request = story.lease ? requests_renew_lease(story.lease) : requests_grant_lease(TTL_MS, 0);
    story.awaits_lease = true;
    scenario_ask(story.leader, request, note_lease);
    requests_free(request);
}

static void pass_with_lease(void) {
    if (story.holds_lease)
        hold_lease();
    scenario_pass(SMALL_EVERY);
}

/* Writes small values until done() is true. That requires `bytes` bytes to cross `hops` links, one
 * after the other. */
static void transfer(bool (*done)(void), const struct machine *to, uint64_t bytes, unsigned hops) {
    uint64_t start = world_now(), before = network_sent(story.leader->number, to->number), sent;
    uint64_t needed = hops * bytes * SECOND / story.bandwidth;

    while (!done()) {
        must(world_now() - start <= needed + needed / 4 + LEEWAY,
             "%" PRIu64 " bytes take more than %" PRIu64 " ms, and need %" PRIu64, bytes,
             (world_now() - start) / MS, needed / MS);
        put(story.leader, SMALL_KEY, 16, ignore_response);
        pass_with_lease();
    }
    pass_with_lease();
    pass_with_lease();
    sent = network_sent(story.leader->number, to->number) - before;
    must(sent <= bytes + bytes / 20 + (world_now() - start) * CHATTER / SECOND,
         "%" PRIu64 " bytes are sent to %s, which needs %" PRIu64, sent, to->name, bytes);
}

static bool is_stored(void) {
    return story.stored;
}

static struct machine *follower_after(const struct machine *machine) {
    return &machines[machine->number % machine_count + 1];
}

static struct machine *absent(void) {
    return follower_after(story.leader);
}

static bool is_back(void) {
    uint64_t match, last_contact = 0;

    member_progress(node_member(story.leader->node), view_of(absent()).id, &match, &last_contact);
    return machine_clock(story.leader) - last_contact < SILENCE_MAX_MS;
}

static bool has_caught_up(void) {
    return view_of(absent()).applied_index >= story.target;
}

static void form_cluster(bool compacts) {
    machine_count = chance_one_in(2) ? 3 : 5;
    network_options.delay_high = 5 * MS;
    for (unsigned i = 1; i <= machine_count; i++) {
        machine_init(&machines[i], i);
        machines[i].bootstrap = i == 1;
        machines[i].log_file_size = 2 * VALUE_MIN; /* compaction removes whole files */
        machines[i].state_file_size = machines[i].state_table_size = 1024 * 1024;
        machines[i].snapshot_entries = compacts ? 10 : 0;
        machines[i].trailing_entries = compacts ? 10 : 0;
    }
    scenario_start_those_due();
    admin_start(machine_count, false);
    scenario_wait_for(admin_settled, 60, "the cluster does not form");
    scenario_wait_for(oracle_agree, 60, "the members do not agree");
}

static void narrow_all_links(void) {
    uint64_t distance = chance_below(150 * MS);

    story.bandwidth = chance_between(64 * 1000, 128 * 1000);
    for (unsigned from = 1; from <= machine_count; from++)
        for (unsigned to = 1; to <= machine_count; to++)
            network_narrow(from, to, story.bandwidth, distance);
    scenario_pass(SECOND);
}

/* Writes the large values, and returns their total size. Each takes 2 to 8 s to cross a link. */
static uint64_t write_large_values(void) {
    struct machine *follower = follower_after(absent());
    uint64_t total = 0;

    for (unsigned key = 0; key < VALUES; key++) {
        uint64_t size = chance_between(VALUE_MIN, VALUE_MAX);
        bool forwarded = chance_one_in(3);

        story.stored = false;
        put(forwarded ? follower : story.leader, key, size, note_stored);
        transfer(is_stored, follower, size, 1 + forwarded);
        total += size;
    }
    return total;
}

static void compact_past(uint64_t needed) {
    for (unsigned i = 0; view_of(story.leader).first_index <= needed; i++) {
        must(i < 200, "the log is not compacted");
        scenario_write();
        scenario_pass(50 * MS);
    }
    scenario_pass(SECOND);
}

void scenario_run(void) {
    bool compacts = chance_one_in(2);
    uint64_t bytes, last_index, installs;

    form_cluster(compacts);
    narrow_all_links();
    story.leader = oracle_leader();
    story.term = view_of(story.leader).term;
    network_options.large_window_of = chance_one_in(3) ? story.leader->number : 0;
    for (unsigned i = 1; i <= machine_count; i++)
        story.watched[i] = &machines[i] != story.leader && &machines[i] != absent();
    last_index = view_of(story.leader).last_index;
    machine_crash(absent(), "the power fails");
    story.holds_lease = true;
    pass_with_lease();
    bytes = write_large_values();
    story.holds_lease = false;
    if (compacts)
        compact_past(last_index + 1);

    installs = oracle_figures()->installs;
    story.target = view_of(story.leader).applied_index;
    machine_start(absent());
    scenario_wait_for(is_back, 30, "the absent member does not return");
    story.watched[absent()->number] = true;
    transfer(has_caught_up, absent(), bytes, 1);
    must((oracle_figures()->installs - installs) == compacts,
         "the wrong number of snapshots is installed");
}
