/*
 * agreement: how the empty nodes of InitialCluster= choose one cluster id and first configuration.
 * This is single-decree Paxos (Lamport, "Paxos Made Simple", 2001) without messages of its own:
 * each node publishes its durable struct formation in its identity, and acts on what the others
 * publish. These functions only compute. docs/internals/consensus.md has the safety argument.
 */
#pragma once

#include "cluster/initial_cluster.h"
#include "cluster/host.h"
#include "raft/member.h"

struct agreement {
    struct initial_cluster list;
    size_t self; /* this node's place in the list */
    /* The index that this node proposes for the first entry if it has an initial state (restored
     * data); otherwise 0. */
    uint64_t first_index;
    /* Each listed node's latest identity, including this node's, in the order of the list. An
     * element is NULL unless agreement_takes() has accepted the identity. */
    const struct identity *nodes[INITIAL_MEMBERS_MAX];
};

/* Whether the formation's ballots are consistent, and its proposal is a valid first configuration
 * for the list. */
bool agreement_is_valid(const struct initial_cluster *list, const struct formation *formation);
/* Whether `node` is the one that the list expects at `place`, and has a valid state. */
bool agreement_takes(const struct initial_cluster *list, size_t place, const struct identity *node);

/* Counts the nodes before `place` in the list that have answered, are empty and have the same
 * list. */
size_t agreement_count(const struct agreement *agreement, size_t place);
bool agreement_has_majority(const struct agreement *agreement);
/* Returns a listed node whose InitialCluster= differs from this node's, or NULL. */
const struct identity *agreement_find_dissenter(const struct agreement *agreement);
/* A listed node that is a member of a cluster with another token, or NULL. */
const struct identity *agreement_find_predecessor(const struct agreement *agreement);
/* Returns a node that cannot be in the same configuration as the others, and stores the reason, a
 * static string, in *ret_reason. Returns NULL if there is no such node. */
const struct identity *agreement_find_conflict(const struct agreement *agreement,
                                               const char **ret_reason);

/* The functions below change `next`, a copy of this node's state. `next` must be durable before it
 * is published to other nodes, and before the next call. */
/* If a cluster exists or has been chosen, stores its id in next->existing_id. Once that field is
 * set, do not call agreement_vote() or agreement_start_ballot(). */
void agreement_learn(const struct agreement *agreement, struct formation *next);
/* Takes this node's Paxos steps: promises the highest known ballot, and accepts that ballot's
 * proposal. If the ballot is this node's own, makes the proposal once a majority has promised.
 * `new_id` is the cluster id to propose if no earlier proposal must be repeated.
 * agreement_find_conflict() must have found no conflict. */
void agreement_vote(const struct agreement *agreement, uint64_t new_id, struct formation *next);
/* Starts a ballot of this node, higher than all that it has promised. */
void agreement_start_ballot(const struct agreement *agreement, struct formation *next);

/* Returns the round of a ballot. Rounds are numbered from 1, and each node has one ballot in each
 * round. Ballot 0 means "no ballot". */
static inline uint64_t agreement_round(uint64_t ballot) {
    return ballot == 0 ? 0 : (ballot - 1) / INITIAL_MEMBERS_MAX + 1;
}
