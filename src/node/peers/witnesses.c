/*
 * witnesses: draws conclusions from the standings of the other nodes of this cluster
 * (docs/internals/repair.md#witnesses). This member does not help to elect a candidate that lacks
 * the writes of a reachable voter. It stops serving if a witness with another history has a later
 * member list.
 *
 * A witness is remembered while it has a link with this member, and for 10 s after their last
 * contact. Once the member follows a leader and has applied an entry of that leader's term, it
 * keeps only the witnesses with newer or conflicting writes.
 *
 * Nodes of a recovered or cloned cluster are not witnesses. A recovered node is recognized by its
 * new cluster id. A listed member is taken for a clone if it runs at another address than the
 * listed one, and an unlisted node if it knows most of the voters under other addresses.
 *
 * When a majority has waited 10 s for a candidate with another voter's newer writes, its members
 * raise the alarm repair-blocked, under the conditions of report_wait().
 */
#include <string.h>

#include "node/peers/peers.h"

enum {
    REACHABLE_MS = 10 * 1000, /* a refused node dials again several times within this time */
    REVIEW_MS = 100,
};

/* ---- the table ---- */

/* Whether `from` runs at another address than the one listed for its member. The node has then
 * moved or is a copy; copies.c decides which. */
static bool may_be_copy(const struct node *node, const struct server *listed,
                        const struct identity *from) {
    return listed ? strcmp(listed->peer_address, from->peer_address) != 0
                  : standing_is_of_clone(&from->standing, &node->identity);
}

/* Finds or creates the witness at this address. Returns NULL if the table is full. */
static struct witness *witness_at(struct node *node, const char *address) {
    struct witnesses *witnesses = &node->peers->witnesses;
    struct witness *witness = witnesses->all;

    for (; witness < witnesses->all + witnesses->count; witness++)
        if (strcmp(witness->address, address) == 0)
            return witness;
    if (witnesses->count == MEMBERS_MAX)
        return NULL;
    witnesses->count++;
    witness->met_at = node_now(node);
    strcpy(witness->address, address);
    return witness;
}

void witnesses_note(struct node *node, const struct identity *from) {
    uint64_t id = from->repair.stands_in ? from->repair.member_id : from->member_id;
    struct configuration members;
    const struct server *listed;
    struct witness *witness;

    member_peers(node->member, &members);
    listed = configuration_find(&members, id);
    witness = may_be_copy(node, listed, from) ? NULL : witness_at(node, from->peer_address);
    if (!witness)
        return;
    witness->id = id;
    strcpy(witness->name, from->name);
    witness->is_voter = standing_lists_voter(&from->standing, id, from->name) ||
                        (listed && listed->role == MEMBER_VOTER);
    witness->is_damaged = from->repair.damage != DAMAGE_NONE;
    witness->heard_at = witness->reported_at = node_now(node);
    witness->standing = from->standing;
    witnesses_review(node);
}

static bool has_nothing_new(struct node *node, const struct witness *witness) {
    const struct standing *own = &node->identity.standing;

    return own->accepted && witness->standing.commit_index <= own->commit_index &&
           !member_compare_log(node->member, &witness->standing).contradicts;
}

static void prune(struct node *node) {
    struct witnesses *witnesses = &node->peers->witnesses;
    struct host *host = node->host;

    for (size_t i = witnesses->count; i-- > 0;) {
        struct witness *witness = &witnesses->all[i];

        if (host->linked(host, witness->id) || host->hears(host, witness->id))
            witness->heard_at = node_now(node);
        if (node_now(node) >= witness->heard_at + REACHABLE_MS || has_nothing_new(node, witness))
            memmove(witness, &witnesses->all[--witnesses->count], sizeof *witness);
    }
}

const char *witnesses_address(const struct node *node, unsigned turn) {
    const struct witnesses *witnesses = &node->peers->witnesses;

    for (size_t i = 0; i < witnesses->count; i++) {
        const struct witness *witness = &witnesses->all[(turn + i) % witnesses->count];

        if (!witness->standing.superseded)
            return witness->address;
    }
    return "";
}

/* ---- newer writes ---- */

/* Whether another voter's log contradicts the witness's. Both histories then have committed
 * entries, and the majority decides between them. */
static bool is_disputed(const struct witnesses *witnesses, const struct witness *witness) {
    for (size_t i = 0; i < witnesses->count; i++)
        if (witnesses->all[i].is_voter && !witnesses->all[i].standing.superseded &&
            standings_contradict(&witnesses->all[i].standing, &witness->standing))
            return true;
    return false;
}

/* Returns the log position that a candidate must have, according to this witness. That is normally
 * the witness's last committed entry. But if the others refuse this member, it has lost entries,
 * and may have acknowledged any entry in the witness's log. It then requires that whole log. */
static struct log_position required_by(struct node *node, const struct witness *witness) {
    const struct log_relation relation = member_compare_log(node->member, &witness->standing);

    if (!witness->is_voter || witness->standing.superseded || relation.contradicts ||
        relation.fork <= node->identity.standing.commit_index)
        return (struct log_position){0};
    return node->peers->rollback.is_refused ? standing_last(&witness->standing)
                                            : relation.committed;
}

char *witnesses_describe_wait(const char *name) {
    return xasprintf(
        "%s has writes that this node lacks, so this node elects no leader without "
        "them. Start all members. If none has a leader, stop all except %s, and run \"raftkvctl "
        "recover\" there, or raftkvd --salvage if it is damaged. To give up those writes instead, "
        "stop %s until the others have a leader; it then keeps a copy",
        name, name, name);
}

/*
 * Whether the witness's standing proves that the witness lacks the required entry. The standing
 * must be from after the commit of that entry. If the witness's log is not older than this
 * member's, the standing must also list the same voters. Standings stay fresh, because members
 * without a leader announce themselves to each other.
 */
static bool is_conclusive(const struct node *node, const struct witness *witness) {
    const struct standing *own = &node->identity.standing;

    return witness->reported_at > node->peers->witnesses.required_since + HELLO_TIMEOUT_MS &&
           (standings_have_same_voters(own, &witness->standing) ||
            log_position_is_before(standing_last(&witness->standing), standing_last(own)));
}

/* Whether a majority of the voters lacks the required writes. With `needs_proof`, this is never
 * true in a healthy cluster: such a majority could elect a leader without a committed entry, which
 * violates Leader Completeness (dissertation, section 3.6). */
static bool majority_lacks_writes(const struct node *node, bool needs_proof) {
    const struct witnesses *witnesses = &node->peers->witnesses;
    const struct identity *own = &node->identity;
    size_t count = standing_lists_voter(&own->standing, own->member_id, own->name);

    for (size_t i = 0; i < witnesses->count; i++) {
        const struct witness *witness = &witnesses->all[i];

        count += standing_lists_voter(&own->standing, witness->id, witness->name) &&
                 log_position_is_before(standing_last(&witness->standing), witnesses->required) &&
                 (!needs_proof || is_conclusive(node, witness));
    }
    return count > standing_voters(&own->standing) / 2;
}

/* Logs that the cluster waits for this voter's log. It does so only if a node has reported a fault,
 * or a majority has provably lost writes. Missing writes alone prove nothing: a member that lags,
 * is cut off or was removed lacks them too. */
static void report_wait(struct node *node, const struct witness *awaited) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_ROLLBACK_WAITS);
    struct witnesses *witnesses = &node->peers->witnesses;
    _cleanup_free_ char *message = NULL;
    struct member_view view;
    bool knows_fault;

    member_get_view(node->member, &view);
    knows_fault = node->peers->rollback.is_refused || (awaited->is_damaged && !view.awaits_adding);
    /* Keep reporting the awaited voter even while it is the leader. A voter that has lost its state
     * becomes leader now and then, but cannot pass on the entries that it has compacted. */
    if (view.leader != awaited->id)
        witnesses->blocker[0] = '\0';
    if (view.leader != 0)
        return;
    if (node->peers->rollback.is_refused && awaited->standing.accepted && !awaited->is_damaged)
        return; /* the others have a leader, so they need no recovery */
    if (majority_lacks_writes(node, !knows_fault))
        strcpy(witnesses->blocker, awaited->name);
    else if (!knows_fault)
        return;
    message = witnesses_describe_wait(awaited->name);
    member_event(&event, node->member, awaited->name);
    complain(&witnesses->complaints, node_now(node), &event, "%s.", message);
}

static void require_newest_log(struct node *node) {
    struct witnesses *witnesses = &node->peers->witnesses;
    struct log_position required = standing_last(&node->identity.standing);
    const struct witness *awaited = NULL;

    for (size_t i = 0; i < witnesses->count; i++) {
        const struct log_position position = required_by(node, &witnesses->all[i]);

        if (log_position_is_before(required, position) &&
            !is_disputed(witnesses, &witnesses->all[i])) {
            required = position;
            awaited = &witnesses->all[i];
        }
    }
    check(!awaited || (awaited->is_voter && !awaited->standing.superseded));
    member_require_log(node->member, awaited ? required : (struct log_position){0});
    if (witnesses->awaited == 0)
        witnesses->awaited_since = node_now(node);
    if (witnesses->awaited == 0 || log_position_is_before(witnesses->required, required))
        witnesses->required_since = node_now(node);
    witnesses->required = required;
    witnesses->awaited = awaited ? awaited->id : 0;
    if (awaited && node_now(node) > witnesses->awaited_since + REACHABLE_MS)
        report_wait(node, awaited);
    else
        witnesses->blocker[0] = '\0';
}

/* ---- later memberships ---- */

static void supersede(struct node *node, const struct witness *witness) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_ROLLBACK_WAITS);
    _cleanup_free_ char *message = xasprintf(
        "%s at %s has a later member list and other writes, because disk images were restored. "
        "This node rejoins when those members have a leader. If they cannot elect one, keep one "
        "side: stop them and restart the nodes of this side, or stop this side and run \"raftkvctl "
        "recover\" on %s. First save the writes of the side that you give up, "
        "with " SALVAGE_COMMAND,
        witness->name, witness->address, witness->name);

    /* The configuration indexes are strictly ordered, so two sides never stop each other. */
    check(!witness->standing.superseded);
    check(node->identity.standing.configuration_index < witness->standing.configuration_index);
    member_restrict(node->member, RESTRICTION_SUPERSEDED, true);
    member_update_standing(node->member, &node->identity.standing);
    other_cluster_raise(node, witness->name, witness->address, message);
    member_event(&event, node->member, witness->name);
    journal_with(LOG_ERR, event.fields, "This node has stopped serving: %s.", message);
}

/* Whether the witness's log belongs to another history. Lineages that do not overlap cannot be
 * compared, so a witness that is many terms ahead also counts as having another history. Such a
 * lead is impossible within one history: a sole voter is never behind, and this node's leader would
 * not last long after so many later terms. */
static bool is_other_history(const struct node *node, const struct witness *witness,
                             const struct log_relation *relation) {
    if (relation->contradicts)
        return true;
    if (!relation->is_far_ahead || !node->identity.standing.accepted)
        return false;
    if (relation->committed.term <= node->identity.standing.last_term + STANDING_TERMS_MAX / 2)
        return false; /* too few terms lie between the two logs */
    return node_is_only_voter(node) ||
           node_now(node) >= witness->met_at + node->peers->announcement.patience;
}

/* Whether the witness has neither a vote nor a leader that has accepted it. Such a node cannot help
 * to elect a leader, and its member list does not show which voters still exist. */
static bool is_leftover(const struct witness *witness) {
    return !standing_lists_voter(&witness->standing, witness->id, witness->name) &&
           !witness->standing.accepted;
}

/* Logs a leftover node that has other writes. The leader repairs only the nodes that it lists, so
 * no alarm will point to those writes. */
static void log_leftover(struct node *node, const struct witness *witness) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_LOGS_DIVERGED);

    if (!member_is_leader(node->member) ||
        configuration_find_name(member_configuration(node->member), witness->name))
        return;
    member_event(&event, node->member, witness->name);
    complain(&node->peers->witnesses.leftovers, node_now(node), &event,
             "%s at %s is left from before disk images were restored, and is not a member. It may "
             "have writes that the cluster lacks. To save them, stop it and run " SALVAGE_COMMAND
             " there.",
             witness->name, witness->address);
}

static void compare_memberships(struct node *node, const struct witness *witness) {
    const struct standing *own = &node->identity.standing, *other = &witness->standing;
    const struct log_relation relation = member_compare_log(node->member, other);
    _cleanup_free_ char *message = NULL;

    if (own->superseded || other->superseded || !is_other_history(node, witness, &relation))
        return;
    if (is_leftover(witness)) {
        log_leftover(node, witness);
        return;
    }
    if (standings_have_same_voters(own, other))
        return;
    if (own->configuration_index < relation.fork) {
        /* Do not stop if the member lists differ by only one demotion. All majorities then overlap,
         * and either side can repair the other. */
        if (own->configuration_index < other->configuration_index &&
            !standings_differ_by_demotion(own, other))
            supersede(node, witness);
    } else if (other->configuration_index >= relation.fork) {
        message = xasprintf("%s at %s has other writes and other members since a disk image was "
                            "restored",
                            witness->name, witness->address);
        other_cluster_raise(node, witness->name, witness->address, message);
    }
}

void witnesses_review(struct node *node) {
    struct witnesses *witnesses = &node->peers->witnesses;

    witnesses->review_at = node_now(node) + REVIEW_MS;
    prune(node);
    for (size_t i = 0; i < witnesses->count; i++)
        compare_memberships(node, &witnesses->all[i]);
    require_newest_log(node);
}

/* The review needs no timer, because the scrub wakes the node every second. */
void witnesses_tick(struct node *node) {
    if (node->peers->witnesses.count > 0 && node_now(node) >= node->peers->witnesses.review_at)
        witnesses_review(node);
}
