/* Decides whether a member may stop now, for a restart of its node or a reboot of its machine. */
#pragma once

#include <stdint.h>

#include "proto/unpack.h"

enum {
    TURN_VOTERS_MIN = 3,
    TURN_STEADY_MS = 10000,   /* a node that keeps crashing looks well for a moment after a start */
    TURN_PATIENCE_MS = 60000, /* after which a node may go without a turn */
};

/* What a node says of its cluster. All zero: it does not answer. */
struct cluster_facts {
    bool answers;
    bool is_outsider; /* it is in no cluster, and does not wait for a repair */
    bool is_in_repair;
    bool has_leader;
    bool knows_members; /* the rest is known */
    unsigned voters;
    unsigned meant_voters; /* including members that are about to become voters */
    bool is_at_quota;
    bool is_well;  /* this member */
    bool is_spare; /* all voters are well, or this member is the only one that is not */
};

struct turn_facts {
    struct cluster_facts cluster;
    bool reboots;
    bool is_inhibited; /* of a reboot: a program forbids it for now */
    bool is_starting;
    bool has_no_bus; /* the node is not meant to be on the system bus */
    bool has_turn;

    /* What has been seen since the wait began. */
    bool had_leader;
    bool had_enough_voters;
    uint64_t running_ms; /* since the node has started, or the wait has */
    uint64_t turn_ms;    /* since the turn was taken */
};

enum turn_verdict {
    TURN_GO,
    TURN_TAKE, /* take the turn if it is free */
    TURN_KEEP,
    /* For all others, give the turn back and wait. */
    TURN_WAIT_INHIBITED,
    TURN_WAIT_STARTING,
    TURN_WAIT_SILENT,
    TURN_WAIT_REPAIR,
    TURN_WAIT_LEADER,
    TURN_WAIT_MEMBERS,
    TURN_WAIT_VOTERS,
    TURN_WAIT_HEALTH,
};

enum turn_verdict turn_decide(const struct turn_facts *facts);

/* From the responses to `status` with `cluster`, and to a stale `members`, which may be NULL. */
struct cluster_facts cluster_facts_from(const Raftkv__V1__StatusResponse *status,
                                        const Raftkv__V1__MembersResponse *members);
