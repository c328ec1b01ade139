/*
 * machine: a simulated computer that runs one node: its host (cluster/host.h) in virtual time, its
 * lanes, its disk, its life and death.
 */
#pragma once

#include "disk.h"
#include "node/node.h"
#include "tests/support/fake_host.h"
#include "world.h"

/* One more than a cluster has: a copy (copies.h). */
enum { MACHINES_MAX = 8 };

/* A quarter of the reader lanes, rounded up, may run bulk jobs. */
enum { READER_LANES = 5, MACHINE_LANES = LANE_READERS + READER_LANES };

struct machine;

/* When the jobs of a lane run. */
struct lane_timing {
    uint64_t hangs_until;               /* no job starts before */
    uint64_t latency_low, latency_high; /* microseconds, of one job */
};

/* A machine's monotonic clock: what it said at a time of the world, and how fast it runs since. */
struct clock {
    uint64_t since, then; /* microseconds */
    unsigned per_mille;
};

struct machine {
    unsigned number; /* from 1 */
    struct fake_host host;
    struct node *node; /* NULL: off */
    struct disk *disk;
    bool ghost;    /* died; what it still does has no effect */
    uint64_t life; /* raised at each start and each death */
    struct lane_timing lanes[LANE_COUNT];
    /* Draws the microseconds for which a write of the log waits for the disk. The job can measure
     * them, unlike the lane's latency, which is like a wait for a CPU. NULL: 0. */
    uint64_t (*sync_time)(const struct machine *machine);
    struct lane_use {
        bool busy;
        uint64_t since; /* on the machine's clock */
    } lane_uses[MACHINE_LANES];
    struct fake_lane more_readers[MACHINE_LANES - LANE_COUNT]; /* the host has the first */
    uint64_t wake_scheduled;
    uint64_t woken_ms, woken; /* how often within one millisecond */
    uint64_t paused_until;    /* nothing of its process runs before */
    uint64_t excused_until;   /* from the last pause or jump of its clock */
    struct clock clock;
    bool wiping;          /* comes back with an empty disk */
    bool disk_trouble;    /* may say that it can't go on */
    const char *dying_of; /* set while the node runs; it dies at the end of the turn */
    char name[16], address[32], client_address[32], directory[32];
    bool bootstrap;
    uint64_t bootstrap_wait_ms;
    bool lists_itself;    /* its InitialCluster= lists only this machine */
    bool initial_cluster; /* its InitialCluster= lists all machines */
    const char *token;    /* InitialClusterToken=; NULL: none */
    bool changes_name;    /* each start has the name of any machine, as etcd allows */
    bool restored;        /* its disk starts with an initial state without keys */
    bool second_cluster; /* see second_clusters.h */
    bool joins; /* with an empty disk it asks the others to be taken in (Join=) */
    bool advertises_ip; /* although it has a name (names.h) */
    bool lists_all;     /* its Join= has the present address of each other machine */
    enum join_policy allow_join;
    bool etcd_access_rules;
    enum repair_policy repair; /* also makes it scrub often */
    bool never_scrubs;
    bool damaged;              /* its files may be, so its reads may fail */
    uint32_t log_file_size, state_file_size;
    size_t log_batch_bytes; /* 0: the default, about as much as is written at a time */
    uint64_t snapshot_entries, trailing_entries; /* 0: the defaults, which no seed comes to */
    size_t snapshot_chunk_bytes;
    size_t state_table_size;
    unsigned auto_promote_voters; /* 0: silent voters are not replaced */
    uint64_t auto_promote_after;  /* ms */
    uint64_t history_ms, history_changes, history_revisions, history_bytes;
    bool history_keeps_recent;
    uint64_t quota_bytes;
    uint64_t reserve_bytes;    /* 0: the default */
    uint32_t delete_step_keys; /* 0: the default */
    uint64_t crashes, starts, moves, installs;

    /* network.c */
    struct link *links;
    struct incoming *incoming;
    struct asking *askings;
    uint64_t heard_until;        /* a leader knows that it asks to join */
    unsigned messages_to_damage; /* of the next ones that come from here */
};

extern struct machine machines[MACHINES_MAX + 1]; /* by number */
extern unsigned machine_count;
/* Called whenever a node has been opened, to set it up as the daemon would. May be NULL. */
extern void (*machine_opened)(struct machine *machine);

void machine_init(struct machine *machine, unsigned number);
/* Up, not dying and not paused. */
bool machine_up(const struct machine *machine);
/* Opens the node; it may die of it. */
void machine_start(struct machine *machine);
/* Switches the machine off: what is not synced is up to chance. */
void machine_crash(struct machine *machine, const char *reason);
/* The same at the n-th change or sync of its disk from now on. */
void machine_crash_at_write(struct machine *machine, uint64_t operations);
/* Stops the node as systemctl stop does; at its end the machine loses its power. */
void machine_stop(struct machine *machine);
/* Stops the process for a while, as SIGSTOP does. */
void machine_pause(struct machine *machine, uint64_t microseconds);
static inline bool machine_paused(const struct machine *machine) {
    return machine->paused_until > world_now();
}
/* When a deadline counts for a machine that is or was paused, or whose clock jumped. */
uint64_t machine_excuse(const struct machine *machine, uint64_t deadline);
/* Its monotonic clock jumps forward. */
void machine_jump(struct machine *machine, uint64_t milliseconds);
/* Its monotonic clock runs at another rate from now on; 1000 is as fast as the world's. */
void machine_drift(struct machine *machine, unsigned per_mille);
/* Crashes, and comes back with an empty disk. */
void machine_wipe(struct machine *machine);
/* Crashes, and comes back at other addresses. */
void machine_move(struct machine *machine);
/* Crashes, and comes back advertising the other one of its name and its IP address. */
void machine_take_alias(struct machine *machine);
/* Runs at the end of each event that touched the machine. */
void machine_turn(struct machine *machine);
/* NULL: nobody is there (any more). */
struct machine *machine_of_address(const char *address);
/* Milliseconds. */
uint64_t machine_clock(const struct machine *machine);
/* When its clock will say so, at the rate that it has now; not in the past. */
uint64_t machine_clock_reaches(const struct machine *machine, uint64_t milliseconds);
