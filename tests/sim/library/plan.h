/* plan: what a seed does, and what the library promises under those conditions. */
#pragma once

#include <stddef.h>

#include "world.h"

enum {
    /* The faults start after the program has settled, and all end at FAULTS_END. */
    FAULTS_START = WORLD_START + 20 * SECOND,
    FAULTS_END = FAULTS_START + 2 * MINUTE,
    /* From then on everything must work, except that a lost lock takes another TTL. */
    RECOVERED_AT = FAULTS_END + 20 * SECOND,
    /* By then, the client must have closed all connections but one. */
    RUN_END = FAULTS_END + 2 * MINUTE,
};

enum story {
    STORY_FAILURES,    /* members fail abruptly, but one always works */
    STORY_SLOW_MEMBER, /* members also grow slow or drop large packets, but one is always prompt */
    STORY_POOR_LINE, /* the client is behind a line of guide/planning.md#two-sites, with the TTL for
                        it */
    STORY_FULL_LINE, /* the client's line grows too slow for its renewals to be in time */
    STORY_TRANSFERS, /* large values hold up the connection for longer than the TTL */
    STORY_BACKLOG,   /* so do events that the program handles slowly */
    STORY_ONE_PATH,  /* only one member's path carries large packets, and it is slow at times */
    STORY_GAPS,      /* the client's line has two gaps, and then its member freezes */
    STORY_SILENT_LEADER, /* the client's member leads, and falls silent or only stalls */
    STORY_STORM,         /* any faults, at any time */
    STORIES,
};

struct plan {
    enum story story;
    uint32_t ttl;
    bool only_locks; /* the program does what "raftkvctl lock" does */
    bool blocks;     /* its lock has no callback; see worker.h */
    bool logs_in;
    bool uses_alias; /* its endpoint is not the address that the member advertises */
    /* It only holds the lock, and calls raftkv_client_process() once after each pause of this
     * length. 0: it waits for the library's events. */
    uint32_t polls_every;
    bool has_short_session;       /* which those pauses often put in doubt */
    bool pauses;                  /* the program is busy for seconds, outside the library */
    bool has_own_loop;            /* it polls the client's descriptor */
    uint32_t interval;            /* the longest time between its requests */
    size_t large_size;            /* the size of its large values */
    bool keeps_lock;              /* the lock must stay held */
    uint64_t may_lose_lock_until; /* despite keeps_lock */
    uint32_t read_time; /* the longest time that a read may take; 0: the request's timeout */
    uint64_t gaps_end;  /* reads that start earlier may take longer */
    /* When a member last crashed while another had no leader. A client that goes there first needs
     * a second failover. */
    uint64_t detour_at;
    /* When the followers replace the leader that has last fallen silent; 0: none has. */
    uint64_t elected_at;
    unsigned handshakes_per_minute;
};

extern struct plan plan;

/* Chooses the plan and the cluster from the seed, and schedules the faults. `in_use` returns the
 * member that gets the program's requests. */
void plan_start(unsigned (*in_use)(void));
/* Whether the member or its path has had a fault lately that a client may take for a failure. A
 * line that only grows slow, or is narrow, is no such fault. */
bool plan_has_failed(unsigned member);
