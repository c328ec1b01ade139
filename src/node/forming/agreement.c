#include "node/forming/agreement.h"

#include <string.h>
#include <sys/param.h>

#include "base/check.h"
#include "base/memory.h"
#include "node/peers/peers.h"
#include "raft/configuration.h"

enum : uint64_t {
    BALLOT_MAX = UINT64_C(1) << 62,
    FIRST_INDEX_LIMIT = UINT64_C(1) << 62,
};

static bool is_majority(const struct initial_cluster *list, size_t count) {
    return count > list->count / 2;
}

/* ---- validation ---- */

static bool proposal_fits(const struct initial_cluster *list, const struct formation *formation) {
    struct configuration configuration;
    const char *reason;
    size_t present = 0;

    if (configuration_decode(formation->configuration, formation->size, &configuration, &reason) <
            0 ||
        configuration.count != list->count)
        return false;
    for (size_t i = 0; i < list->count; i++) {
        const struct server *server = &configuration.servers[i];

        if (server->role != MEMBER_VOTER || strcmp(server->name, list->members[i].name) != 0 ||
            strcmp(server->peer_address, list->members[i].address) != 0)
            return false;
        present += !server_is_vacant(server);
    }
    return is_majority(list, present);
}

bool agreement_is_valid(const struct initial_cluster *list, const struct formation *formation) {
    if (formation->promised > BALLOT_MAX || formation->accepted > formation->promised ||
        formation->first_index >= FIRST_INDEX_LIMIT)
        return false;
    if (formation->accepted == 0)
        return formation->proposed_id == 0 && formation->size == 0;
    return formation->proposed_id != 0 && proposal_fits(list, formation);
}

bool agreement_takes(const struct initial_cluster *list, size_t place,
                     const struct identity *node) {
    if (strcmp(node->name, list->members[place].name) != 0)
        return false;
    if (node->formation.list != list->checksum)
        return true;
    return agreement_is_valid(list, &node->formation) &&
           (node->cluster_id != 0 || strcmp(node->peer_address, list->members[place].address) == 0);
}

/* ---- the other nodes ---- */

/* Returns the formation state of the node at `place`, or NULL unless that node has answered with
 * the same member list. */
static const struct formation *state_at(const struct agreement *agreement, size_t place) {
    const struct identity *node = agreement->nodes[place];

    return node && node->formation.list == agreement->list.checksum ? &node->formation : NULL;
}

static bool takes_part(const struct agreement *agreement, size_t place) {
    return state_at(agreement, place) && agreement->nodes[place]->cluster_id == 0;
}

size_t agreement_count(const struct agreement *agreement, size_t place) {
    size_t count = 0;

    for (size_t i = 0; i < place; i++)
        count += takes_part(agreement, i);
    return count;
}

bool agreement_has_majority(const struct agreement *agreement) {
    return is_majority(&agreement->list, agreement_count(agreement, agreement->list.count));
}

const struct identity *agreement_find_dissenter(const struct agreement *agreement) {
    for (size_t i = 0; i < agreement->list.count; i++)
        if (agreement->nodes[i] && agreement->nodes[i]->formation.list != 0 &&
            !state_at(agreement, i))
            return agreement->nodes[i];
    return NULL;
}

const struct identity *agreement_find_predecessor(const struct agreement *agreement) {
    for (size_t i = 0; i < agreement->list.count; i++)
        if (agreement->nodes[i] && agreement->nodes[i]->cluster_id != 0 &&
            formation_has_other_token(agreement->nodes[agreement->self], agreement->nodes[i]))
            return agreement->nodes[i];
    return NULL;
}

static struct server server_at(const struct agreement *agreement, size_t place) {
    const struct initial_member *listed = &agreement->list.members[place];

    return takes_part(agreement, place) ? server_of_identity(agreement->nodes[place], MEMBER_VOTER)
                                        : server_vacancy(place, listed->name, listed->address);
}

const struct identity *agreement_find_conflict(const struct agreement *agreement,
                                               const char **ret_reason) {
    struct configuration configuration = {.count = 0};

    for (size_t i = 0; i < agreement->list.count; i++)
        if (!takes_part(agreement, i))
            configuration.servers[configuration.count++] = server_at(agreement, i);
    for (size_t i = 0; i < agreement->list.count; i++) {
        const struct server server = server_at(agreement, i);

        if (!takes_part(agreement, i))
            continue;
        *ret_reason = server_is_vacant(&server) ? "a server has the id of a vacancy"
                                                : configuration_taken(&configuration, &server);
        if (*ret_reason)
            return agreement->nodes[i];
        configuration_add(&configuration, &server);
    }
    return NULL;
}

/* ---- Paxos ---- */

static void accept_proposal(struct formation *next, const struct formation *from, uint64_t ballot) {
    next->promised = MAX(next->promised, ballot);
    next->accepted = ballot;
    next->proposed_id = from->proposed_id;
    next->first_index = from->first_index;
    next->size = from->size;
    memmove(next->configuration, from->configuration, from->size);
}

/* Whether a majority has accepted the same proposal as this node. The cluster ids are compared as
 * well as the ballots, because a node that was wiped may use a ballot twice. */
static bool is_chosen(const struct agreement *agreement, const struct formation *own) {
    size_t count = 0;

    for (size_t i = 0; i < agreement->list.count; i++) {
        const struct formation *state = state_at(agreement, i);

        count +=
            state && state->accepted == own->accepted && state->proposed_id == own->proposed_id;
    }
    return own->accepted != 0 && is_majority(&agreement->list, count);
}

/* Returns the id of an existing cluster that a listed node knows of, or 0. Nodes with other
 * restored data or another token are ignored: new data or a new token is meant to replace the
 * previous cluster at these addresses. */
static uint64_t find_existing(const struct agreement *agreement) {
    for (size_t i = 0; i < agreement->list.count; i++) {
        const struct formation *state = state_at(agreement, i);

        if (!agreement->nodes[i] || (agreement->first_index != 0 && !state) ||
            formation_has_other_token(agreement->nodes[agreement->self], agreement->nodes[i]))
            continue;
        if (agreement->nodes[i]->cluster_id != 0)
            return agreement->nodes[i]->cluster_id;
        if (state && state->existing_id != 0)
            return state->existing_id;
    }
    return 0;
}

void agreement_learn(const struct agreement *agreement, struct formation *next) {
    if (next->existing_id == 0)
        next->existing_id = find_existing(agreement);
    if (next->existing_id == 0 && is_chosen(agreement, next))
        next->existing_id = next->proposed_id;
    /* Copy the existing cluster's first configuration from any node that has it. Each cluster id is
     * proposed with only one configuration. */
    for (size_t i = 0; i < agreement->list.count && next->proposed_id != next->existing_id; i++) {
        const struct formation *state = state_at(agreement, i);

        if (next->existing_id != 0 && state && state->proposed_id == next->existing_id)
            accept_proposal(next, state, state->accepted);
    }
}

static void propose_new(const struct agreement *agreement, uint64_t id, struct formation *next) {
    struct configuration configuration = {.count = 0};
    _cleanup_free_ uint8_t *data = NULL;

    for (size_t i = 0; i < agreement->list.count; i++) {
        const struct server server = server_at(agreement, i);

        configuration_add(&configuration, &server);
    }
    configuration_encode(&configuration, &data, &next->size);
    check(next->size <= sizeof next->configuration);
    memcpy(next->configuration, data, next->size);
    next->proposed_id = id;
    next->first_index = agreement->first_index;
    next->accepted = next->promised;
}

static void propose(const struct agreement *agreement, uint64_t new_id, struct formation *next) {
    const struct formation *latest = NULL;
    size_t promises = 0;

    for (size_t i = 0; i < agreement->list.count; i++) {
        const struct formation *state = state_at(agreement, i);

        if (!takes_part(agreement, i) || state->promised != next->promised)
            continue;
        promises++;
        if (state->accepted > (latest ? latest->accepted : 0))
            latest = state;
    }
    if (!is_majority(&agreement->list, promises))
        return;
    if (latest)
        accept_proposal(next, latest, next->promised);
    else
        propose_new(agreement, new_id, next);
}

void agreement_vote(const struct agreement *agreement, uint64_t new_id, struct formation *next) {
    /* In Paxos, a ballot's owner asks all nodes to promise or to accept. So if another node reports
     * that it has promised or accepted, this node treats that report as the owner's request. */
    for (size_t i = 0; i < agreement->list.count; i++)
        if (takes_part(agreement, i))
            next->promised = MAX(next->promised, state_at(agreement, i)->promised);
    for (size_t i = 0; i < agreement->list.count && next->accepted < next->promised; i++)
        if (takes_part(agreement, i) && state_at(agreement, i)->accepted == next->promised)
            accept_proposal(next, state_at(agreement, i), next->promised);
    if (next->accepted < next->promised &&
        (next->promised - 1) % INITIAL_MEMBERS_MAX == agreement->self)
        propose(agreement, new_id, next);
}

void agreement_start_ballot(const struct agreement *agreement, struct formation *next) {
    uint64_t ballot = agreement_round(next->promised) * INITIAL_MEMBERS_MAX + agreement->self + 1;

    if (ballot <= BALLOT_MAX)
        next->promised = ballot;
}
