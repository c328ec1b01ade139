#include "plan.h"

#include <sys/param.h>

#include "handshake.h"
#include "nodes.h"

enum {
    MBIT = 125000,
    PROMPT_MAX = 300,  /* the round trip up to which libraftkv(3) states the time of a failover */
    NEAR_MAX = 20,     /* the longest round trip within one site */
    USABLE_MAX = 1700, /* that of the worst line in guide/planning.md#two-sites */
    FULL_MAX = 2800,   /* that of a line that is full */
    LOCAL_MAX = 5,     /* the longest round trip within one network */
    DEFAULT_TTL = 10 * SECOND,
    /* A lock outlasts one fault at a time. The next may come when the client has got over it. */
    CALM_MIN = 12 * SECOND,
    /* After a fault, TCP's retransmissions and the library's own checks can still be pending. */
    AFTERMATH = 15 * SECOND,
    MEMBER_LIST_AGE = 5 * SECOND, /* up to which the library trusts the leader in its list */
};

enum fault {
    HEALTHY,
    CRASH,
    FREEZE,
    ISOLATION,
    CUT,
    GROWS_SLOW,
    DROPS_LARGE_PACKETS,
    JUMPS_TO_SLOW,
    GAPS,
    FAULTS,
};

struct member {
    struct path path;
    uint32_t round_trip; /* while it is healthy */
    enum fault fault;
    uint64_t failed_until;
    uint64_t taken_for_leader_until; /* by a client that has not renewed its list of members */
};

struct plan plan;

static struct member members[MEMBERS];
static struct path shared;
static unsigned (*member_in_use)(void);

/* A former leader whose line has just grown slow looks like a silent one that was replaced. */
bool plan_has_failed(unsigned number) {
    const struct member *member = &members[number];

    return member->failed_until > world.now ||
           (member->fault == GROWS_SLOW && member->taken_for_leader_until > world.now);
}

/* ---- leadership ---- */

static bool can_lead(unsigned number) {
    const struct node *node = &cluster.nodes[number];

    return !node->is_down && !node->is_frozen && !node->is_isolated;
}

/* The change takes no time, so a member that works serves its clients without a break. */
static void pass_leadership(void) {
    for (unsigned i = 1; i < cluster.size; i++) {
        if (can_lead((cluster.leader + i) % cluster.size)) {
            cluster.leader = (cluster.leader + i) % cluster.size;
            trace("member %u leads", cluster.leader);
            return;
        }
    }
}

static void hand_over(void *data) {
    members[cluster.leader].taken_for_leader_until = world.now + MEMBER_LIST_AGE;
    pass_leadership();
    world_at(world.now + between(SECOND, 30 * SECOND), hand_over, data);
}

/* ---- faults of one member ---- */

static void set_fault(unsigned number, enum fault fault) {
    static const char *const names[FAULTS] = {
        "is healthy",          "crashes",         "freezes",
        "loses its leader",    "is cut off",      "grows slow",
        "drops large packets", "is slow at once", "has gaps",
    };
    struct member *member = &members[number];
    struct quality *quality = &member->path.quality;

    trace("FAULT: member %u %s", number, names[fault]);
    member->fault = fault;
    if (fault == HEALTHY || fault == GROWS_SLOW)
        member->failed_until = MIN(member->failed_until, world.now + AFTERMATH);
    else
        member->failed_until = NEVER;
    for (unsigned i = 0; i < cluster.size; i++)
        if (fault == CRASH && members[i].fault == ISOLATION)
            plan.detour_at = world.now;
    cluster.nodes[number].is_down = fault == CRASH;
    cluster.nodes[number].is_frozen = fault == FREEZE;
    cluster.nodes[number].is_isolated = fault == ISOLATION;
    *quality = (struct quality){
        .round_trip = fault == JUMPS_TO_SLOW ? between(SECOND, 5 * SECOND) : member->round_trip,
        .growth = fault == GROWS_SLOW ? between(50, 180) : 0,
        .round_trip_max = between(2 * SECOND, 5 * SECOND),
        .gap = fault == GAPS ? between(SECOND, 8 * SECOND) : 0,
        .period = 15 * SECOND,
        .since = world.now,
        .drops_large_packets = fault == DROPS_LARGE_PACKETS,
        .is_cut = fault == CUT,
    };
    if (!can_lead(cluster.leader) && !cluster.elects)
        pass_leadership();
    nodes_update();
}

static unsigned count_healthy(void) {
    unsigned count = 0;

    for (unsigned i = 0; i < cluster.size; i++)
        count += members[i].fault == HEALTHY;
    return count;
}

static unsigned choose_victim(void) {
    if (chance(30))
        return between(0, cluster.size - 1);
    return chance(50) ? member_in_use() : cluster.last_renewer;
}

static enum fault choose_fault(void) {
    if (plan.story == STORY_FAILURES)
        return between(CRASH, CUT);
    return chance(50) ? GROWS_SLOW : between(CRASH, FAULTS - 1);
}

/* After a crash, each silent member that a polling program tries can cost it one pause. Its lock
 * need not outlast three of them, which only its own lines could cause in a cluster of five. */
static void excuse_long_search(void) {
    unsigned silent = 0;

    for (unsigned i = 0; i < cluster.size; i++)
        silent += members[i].fault == FREEZE || members[i].fault == CUT;
    if (plan.polls_every && silent >= 3 && members[member_in_use()].fault == CRASH)
        plan.may_lose_lock_until = world.now + 2 * plan.ttl;
}

/* Gives one member a fault, or heals one if only one is healthy. */
static void change_one_member(void *data) {
    unsigned victim = choose_victim();

    if (world.now >= FAULTS_END)
        return;
    if (members[victim].fault == HEALTHY && count_healthy() == 1)
        set_fault((victim + between(1, cluster.size - 1)) % cluster.size, HEALTHY);
    else if (members[victim].fault != GROWS_SLOW || chance(30))
        set_fault(victim, choose_fault());
    excuse_long_search();
    world_at(world.now + between(CALM_MIN, 2 * CALM_MIN), change_one_member, data);
}

/* Makes the first member slow at once, or prompt again. */
static void change_first_member(void *data) {
    if (world.now >= FAULTS_END)
        return;
    set_fault(0, members[0].fault == HEALTHY ? JUMPS_TO_SLOW : HEALTHY);
    members[0].path.quality.round_trip = MIN(members[0].path.quality.round_trip, USABLE_MAX);
    world_at(world.now + between(CALM_MIN, 4 * CALM_MIN), change_first_member, data);
}

static void end_election(void *data) {
    (void)data;
    cluster.elects = false;
    pass_leadership();
    nodes_update();
}

static void start_election(void) {
    uint64_t end = world.now + between(SECOND, 4 * SECOND);

    trace("FAULT: an election");
    cluster.elects = true;
    for (unsigned i = 0; i < cluster.size; i++)
        members[i].failed_until = MAX(members[i].failed_until, end + AFTERMATH);
    world_at(end, end_election, NULL);
}

static void storm(void *data) {
    if (world.now >= FAULTS_END)
        return;
    if (chance(10))
        start_election();
    else if (chance(30))
        set_fault(between(0, cluster.size - 1), HEALTHY);
    else
        set_fault(choose_victim(), between(CRASH, FAULTS - 1));
    world_at(world.now + between(0, 6 * SECOND), storm, data);
}

/* ---- a silent leader ---- */

static void end_stall(void *data) {
    ((struct member *)data)->path.quality.is_cut = false;
}

/* The line loses packets, but not for long enough to count as a failure. */
static void stall_leader(void *) {
    trace("FAULT: the line to the leader stalls");
    members[cluster.leader].path.quality.is_cut = true;
    world_at(world.now + between(100, 600), end_stall, &members[cluster.leader]);
}

static void end_silence(void *data) {
    set_fault((unsigned)((struct member *)data - members), HEALTHY);
}

/* The followers wait for an election timeout and a twelfth; see src/raft/failover.c. */
static void silence_leader(void *) {
    const uint32_t election_timeout = chance(50) ? SECOND : 400;

    plan.elected_at = world.now + election_timeout * 13 / 12;
    cluster.elects = true;
    set_fault(cluster.leader, chance(50) ? FREEZE : CUT);
    world_at(plan.elected_at, end_election, NULL);
    world_at(world.now + 3 * SECOND, end_silence, &members[cluster.leader]);
}

static void lead_with_member_in_use(void *data) {
    if (world.now + CALM_MIN >= FAULTS_END)
        return;
    cluster.leader = member_in_use();
    trace("member %u leads", cluster.leader);
    world_at(world.now + 3 * SECOND, chance(60) ? silence_leader : stall_leader, NULL);
    world_at(world.now + 2 * CALM_MIN, lead_with_member_in_use, data);
}

static void choose_silent_leader(void) {
    for (unsigned i = 0; i < cluster.size; i++)
        members[i].round_trip = members[i].path.quality.round_trip = between(1, LOCAL_MAX);
    plan.only_locks = plan.blocks = false;
    plan.uses_alias = chance(50);
    plan.interval = SECOND / 2;
    plan.large_size = 100;
    plan.read_time = 3 * SECOND;
    plan.handshakes_per_minute = 6;
    world_at(FAULTS_START, lead_with_member_in_use, NULL);
}

/* ---- faults of the client's own line ---- */

static void share_line(struct quality quality) {
    quality.since = WORLD_START;
    shared.quality = quality;
    for (unsigned i = 0; i < cluster.size; i++)
        network.paths[i] = &shared;
}

static void excuse_all_members(void) {
    for (unsigned i = 0; i < cluster.size; i++)
        members[i].failed_until = NEVER;
}

static void choose_poor_line(void) {
    plan.handshakes_per_minute = 0;
    switch (between(0, 2)) {
    case 0:
        share_line((struct quality){.round_trip = 300, .rate = 10 * MBIT});
        break;
    case 1:
        share_line((struct quality){.round_trip = 1700, .rate = 2 * MBIT});
        plan.ttl = uses_tls ? 45 * SECOND : 30 * SECOND;
        break;
    default:
        share_line((struct quality){
            .round_trip = 200, .rate = MBIT, .gap = 4 * SECOND, .period = 15 * SECOND});
        plan.ttl = 30 * SECOND;
        /* In each of the four gaps, the client and its spare dial each member twice. */
        plan.handshakes_per_minute = (4 + 1) * 2 * 2 * cluster.size;
        excuse_all_members();
    }
}

static void fill_line(void *data) {
    (void)data;
    shared.quality.since = world.now;
    shared.quality.growth = between(50, 150);
    shared.quality.round_trip_max = between(1500, FULL_MAX);
    if (chance(50))
        return;
    /* The round trip crosses the time in which a renewal is expected, again and again. */
    shared.quality.round_trip_max = SECOND;
    shared.quality.variation = 1500;
    excuse_all_members();
}

static void toggle_gap(void *data) {
    (void)data;
    shared.quality.is_cut = !shared.quality.is_cut;
    trace("FAULT: a gap %s", shared.quality.is_cut ? "starts" : "ends");
}

static void freeze_member_in_use(void *data) {
    (void)data;
    set_fault(member_in_use(), FREEZE);
}

/* After the gaps, the client may have several connections that it has tested. */
static void start_gaps(void *data) {
    const uint32_t gap = between(2 * SECOND, 4 * SECOND);
    const uint64_t second_gap = world.now + gap + between(2 * SECOND, 4 * SECOND);

    for (unsigned i = 0; i < cluster.size; i++)
        set_fault(i, HEALTHY);
    excuse_all_members();
    plan.gaps_end = second_gap + gap + between(3 * SECOND, 5 * SECOND);
    toggle_gap(NULL);
    world_at(world.now + gap, toggle_gap, NULL);
    world_at(second_gap, toggle_gap, NULL);
    world_at(second_gap + gap, toggle_gap, NULL);
    world_at(plan.gaps_end, freeze_member_in_use, NULL);
    if (world.now + MINUTE <= FAULTS_END)
        world_at(world.now + MINUTE / 2, start_gaps, data);
}

static void heal(void *data) {
    (void)data;
    shared.quality = (struct quality){.round_trip = members[0].round_trip};
    for (unsigned i = 0; i < cluster.size; i++)
        set_fault(i, HEALTHY);
}

/* ---- the plan ---- */

static void choose_cluster(void) {
    uint32_t farthest = chance(50) ? PROMPT_MAX : NEAR_MAX;

    cluster.size = chance(60) ? 3 : MEMBERS;
    uses_tls = chance(50);
    for (unsigned i = 0; i < cluster.size; i++) {
        members[i].round_trip = members[i].path.quality.round_trip = between(1, farthest);
        network.paths[i] = &members[i].path;
    }
}

static void choose_program(void) {
    plan.ttl = DEFAULT_TTL;
    plan.only_locks = plan.story != STORY_TRANSFERS && plan.story != STORY_BACKLOG && chance(40);
    plan.blocks = plan.story != STORY_TRANSFERS && plan.story != STORY_BACKLOG && chance(30);
    plan.logs_in = chance(25);
    plan.has_own_loop = chance(50);
    plan.interval = chance(50) ? SECOND : 5 * SECOND;
    plan.large_size = 8000;
}

/* Each round trip of a failover could take such a program one pause. */
static void choose_polling(void) {
    plan.polls_every = between(plan.ttl / 20, plan.ttl / 8);
    plan.has_short_session = world.seed / STORIES % 2;
    plan.only_locks = plan.pauses = false;
    for (unsigned i = 0; i < cluster.size; i++)
        members[i].round_trip = members[i].path.quality.round_trip = between(1, NEAR_MAX);
}

void plan_start(unsigned (*in_use)(void)) {
    member_in_use = in_use;
    plan.story = (enum story)(world.seed % STORIES);
    plan.keeps_lock = true;
    choose_cluster();
    choose_program();
    plan.handshakes_per_minute = 8 * cluster.size;
    switch (plan.story) {
    case STORY_FAILURES:
        plan.pauses = !plan.only_locks && !plan.blocks && chance(50);
        if (!plan.blocks && chance(30))
            choose_polling();
        plan.ttl = plan.pauses ? 30 * SECOND : DEFAULT_TTL;
        /* A pause can make the library repeat its leader check. */
        plan.read_time = (plan.logs_in ? 4 : 3) * SECOND + (plan.pauses ? 2 * SECOND : 0);
        world_at(FAULTS_START, change_one_member, NULL);
        break;
    case STORY_SLOW_MEMBER:
        if (chance(50))
            set_fault(between(1, cluster.size - 1), DROPS_LARGE_PACKETS);
        world_at(FAULTS_START, change_one_member, NULL);
        break;
    case STORY_POOR_LINE:
        choose_poor_line();
        break;
    case STORY_FULL_LINE:
        share_line((struct quality){.round_trip = members[0].round_trip, .rate = 2 * MBIT});
        plan.handshakes_per_minute = 4 * cluster.size;
        plan.logs_in = chance(50);
        if (plan.blocks) /* as libraftkv(3) asks */
            plan.ttl = 20 * FULL_MAX;
        world_at(FAULTS_START, fill_line, NULL);
        break;
    case STORY_TRANSFERS:
        share_line((struct quality){.round_trip = members[0].round_trip, .rate = MBIT / 5});
        plan.large_size = 300000;
        break;
    case STORY_BACKLOG:
        /* By default, only the node on the client's machine accepts a password without TLS. */
        members[0].round_trip = members[0].path.quality.round_trip = 1;
        for (unsigned i = 1; i < cluster.size; i++)
            cluster.nodes[i].refuses_passwords = !uses_tls;
        break;
    case STORY_ONE_PATH:
        for (unsigned i = 1; i < cluster.size; i++)
            set_fault(i, DROPS_LARGE_PACKETS);
        plan.read_time = 10 * SECOND;
        world_at(FAULTS_START, change_first_member, NULL);
        break;
    case STORY_GAPS:
        share_line((struct quality){.round_trip = between(1, NEAR_MAX)});
        plan.keeps_lock = plan.only_locks = plan.blocks = false;
        plan.interval = SECOND;
        plan.read_time = 3 * SECOND;
        plan.handshakes_per_minute = 20 * cluster.size;
        world_at(FAULTS_START, start_gaps, NULL);
        break;
    case STORY_SILENT_LEADER:
        choose_silent_leader();
        break;
    default:
        plan.keeps_lock = false;
        plan.handshakes_per_minute = 20 * cluster.size;
        if (!plan.blocks && chance(20))
            choose_polling();
        world_at(FAULTS_START, storm, NULL);
    }
    if (plan.blocks) /* the thread has its own client, and the program's may reconnect after a job
                      */
        plan.handshakes_per_minute = 3 * MAX(plan.handshakes_per_minute, cluster.size);
    if (plan.story != STORY_SILENT_LEADER)
        world_at(FAULTS_START + between(0, 30 * SECOND), hand_over, NULL);
    world_at(FAULTS_END, heal, NULL);
    trace(
        "story %d: %u members, TTL %u, TLS %d, password %d, only a lock %d, pauses %d, blocks %d, "
        "polls every %u ms",
        plan.story, cluster.size, plan.ttl, uses_tls, plan.logs_in, plan.only_locks, plan.pauses,
        plan.blocks, plan.polls_every);
}
