/*
 * A leader confirms its leadership without writing to the log (dissertation, section 6.4).
 *
 * 1. It notes its commit index, which covers every write acknowledged so far.
 * 2. It asks all voters whether its term is still the newest that they know.
 * 3. Once a majority agrees, there was no newer leader when the round started: that leader would
 *    have needed the vote of one of them.
 * 4. Once the noted index is applied here, the state can be read.
 *
 * Rounds may overlap. An answer counts for all earlier rounds too, so only the requests of the last
 * round are repeated. A round that starts soon after the previous one has ended first asks only the
 * majority that answered the previous round. It asks the other voters a moment later.
 *
 * When a member requests a read index, the request carries that member's term. This counts as the
 * member's confirmation, but only for the member's own reads, which arrived before it sent the
 * request. If that member and the leader form a majority, no round is needed.
 *
 * The rounds use raftkv's own messages, because libraft does not report which heartbeat a reply
 * belongs to.
 */
#include "raft/member_internal.h"

enum { ASK_AGAIN_MS = 50, QUICK_MS = 2 };

static bool contains(const struct voter_set *set, uint64_t id) {
    for (size_t i = 0; i < set->count; i++)
        if (set->ids[i] == id)
            return true;
    return false;
}

static struct voter_set voters_of(const struct confirmation *confirmation, uint64_t round) {
    struct voter_set voters = {0};

    for (size_t i = 0; i < confirmation->voters.count; i++)
        if (confirmation->answered[i] >= round)
            voters.ids[voters.count++] = confirmation->voters.ids[i];
    return voters;
}

static void ask_voters(struct member *member) {
    Raftkv__V1__ConfirmTerm confirm = RAFTKV__V1__CONFIRM_TERM__INIT;
    const struct raft_configuration *newest = &member->raft.configuration;
    struct confirmation *confirmation = &member->confirmation;
    const struct voter_set answered = voters_of(confirmation, confirmation->round);
    bool asks_all = confirmation->quickest.count == 0;

    confirm.term = confirmation->term;
    confirm.round = confirmation->round;
    for (unsigned i = 0; i < newest->n; i++) {
        uint64_t id = newest->servers[i].id;

        if (newest->servers[i].role != RAFT_VOTER || id == member->id)
            continue;
        if (contains(&answered, id))
            continue; /* the voter has confirmed this round */
        if (asks_all || contains(&confirmation->quickest, id))
            member_send(member, id, PEER_MESSAGE_OF(CONFIRM_TERM, confirm_term, &confirm));
    }
    confirmation->quickest.count = 0;
    confirmation->ask_at = member_now(member) + (asks_all ? ASK_AGAIN_MS : QUICK_MS);
}

static bool is_majority(const struct member *member, const struct voter_set *others) {
    const struct raft_configuration *newest = &member->raft.configuration;
    unsigned voters = 0, confirmed = 0;

    for (unsigned i = 0; i < newest->n; i++) {
        if (newest->servers[i].role != RAFT_VOTER)
            continue;
        voters++;
        confirmed += newest->servers[i].id == member->id || contains(others, newest->servers[i].id);
    }
    return confirmed > voters / 2;
}

static bool is_confirmed(const struct member *member, uint64_t round) {
    const struct voter_set voters = voters_of(&member->confirmation, round);

    return is_majority(member, &voters);
}

static bool needs_answers(const struct member *member) {
    return member->confirmation.first && !is_confirmed(member, member->confirmation.round);
}

static void end_round(struct member *member, enum error_code code) {
    struct proposal *proposal = member->confirmation.first;
    struct failure failure;

    member->confirmation.first = proposal->next;
    member->confirmation.ended++;
    if (code == ERROR_OK) {
        proposal->done(proposal, NULL, NULL);
        return;
    }
    failure_set(&failure, code, "This node is no longer the leader.");
    proposal->done(proposal, &failure, NULL);
}

void member_confirm(struct member *member, struct proposal *proposal) {
    struct confirmation *confirmation = &member->confirmation;
    uint64_t now = member_now(member);

    if (!needs_answers(member))
        confirmation->waits_since = now;
    if (confirmation->first) {
        confirmation->last->next = proposal;
    } else {
        if (now < confirmation->started_at + QUICK_MS)
            confirmation->quickest = confirmation->voters;
        confirmation->voters.count = 0;
        confirmation->first = proposal;
    }
    confirmation->last = proposal;
    proposal->next = NULL;
    proposal->term = confirmation->term = member->raft.current_term;
    confirmation->round++;
    confirmation->started_at = confirmation->ask_at = now;
    proposal->index = member->commit_index;
}

uint64_t member_read_index(const struct member *member, uint64_t asking, uint64_t term) {
    const struct voter_set others = {.ids = {asking}, .count = 1};

    if (!member_is_leader(member) || !member->serving || term != member->raft.current_term ||
        !is_majority(member, &others))
        return 0;
    return member->commit_index;
}

void confirm_advance(struct member *member) {
    struct confirmation *confirmation = &member->confirmation;

    /* The end of a round may begin another. */
    for (uint64_t last = confirmation->round; confirmation->ended < last;) {
        if (!member_is_leader(member) || !member->serving ||
            member->raft.current_term != confirmation->first->term)
            end_round(member, ERROR_NOT_LEADER);
        else if (member->applied_index >= confirmation->first->index &&
                 is_confirmed(member, confirmation->ended + 1))
            end_round(member, ERROR_OK);
        else
            break;
    }
    if (needs_answers(member) && member_now(member) >= confirmation->ask_at)
        ask_voters(member);
}

uint64_t confirm_deadline(const struct member *member) {
    return needs_answers(member) ? member->confirmation.ask_at : UINT64_MAX;
}

bool confirm_is_overdue(const struct member *member) {
    return member_now(member) - member->confirmation.waits_since > member->election_timeout / 2 &&
           needs_answers(member);
}

void confirm_asked(struct member *member, uint64_t from, const Raftkv__V1__ConfirmTerm *confirm) {
    Raftkv__V1__TermConfirmed confirmed = RAFTKV__V1__TERM_CONFIRMED__INIT;

    if (member->raft.current_term != confirm->term || member->divergence.contradicted != 0)
        return;
    confirmed.term = confirm->term;
    confirmed.round = confirm->round;
    member_send(member, from, PEER_MESSAGE_OF(TERM_CONFIRMED, term_confirmed, &confirmed));
}

void confirm_answered(struct member *member, uint64_t from,
                      const Raftkv__V1__TermConfirmed *confirmed) {
    struct confirmation *confirmation = &member->confirmation;
    struct voter_set *voters = &confirmation->voters;
    size_t place = 0;

    if (confirmed->term != confirmation->term || confirmed->round <= confirmation->ended ||
        confirmed->round > confirmation->round || !needs_answers(member))
        return;
    while (place < voters->count && voters->ids[place] != from)
        place++;
    /* The list is full because voters have left; clear it, and ask the remaining voters again. */
    if (place == MEMBERS_MAX)
        place = voters->count = 0;
    if (place == voters->count)
        voters->ids[voters->count++] = from;
    confirmation->answered[place] = confirmed->round;
    if (is_confirmed(member, confirmed->round))
        confirmation->waits_since = member_now(member);
}

void confirm_deinit(struct member *member) {
    while (member->confirmation.first)
        end_round(member, ERROR_UNAVAILABLE);
}
