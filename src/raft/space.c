/*
 * space: the room on the members' disks, as each says it with every answer to the leader. A leader
 * refuses what makes the state grow while a majority could not take it, so that what is left serves
 * for deletions, barriers and changes of the members; one whose own disk is full withdraws
 * (withdrawal.c). A follower without room gets no large values while the others can do without it.
 * (libraft's own threshold would refuse everything.)
 *
 * Followers report their free disk space in the capacity field of each AppendEntries result. The
 * leader applies these rules:
 *
 * - The leader refuses all puts while full disks leave it without a majority of voters that can
 *   store them. At least one responding voter must have reported a full disk. A voter that does not
 *   respond counts as unable to store puts, except just after an election. Deletes, barriers and
 *   membership changes always pass. A newly elected leader refuses puts at once if too many disks
 *   are full. It does not wait for the first entry of its term to commit, because that entry may
 *   itself be waiting for space.
 * - The leader refuses a put that might not fit. It adds the put's size to that of the puts in
 *   flight, and requires four times that much free space on a majority of the voters.
 * - The leader withholds a large value, and all later entries, from a member with a full disk, as
 *   long as the others can commit them. The member then also misses the deletes that would free its
 *   disk. So the leader sends it a snapshot or the entries after all, if they fit.
 * - The leader transfers leadership when its own disk is full. It does not do so if an election
 *   would need its vote. It also waits until any membership change is committed. That needs space
 *   on the leader's disk, because the leader stores such a change before it sends it (hazard L34).
 */
#include "raft/member_internal.h"

bool space_is_there(const struct member *member, uint64_t id) {
    if (id == member->id)
        return member->space.capacity > 0;
    /* A live server has answered, so it has a sender. */
    return follower_is_live(member, id) && member_sender(member, id)->capacity > 0;
}

/* What this leader can tell of the voters' disks. */
struct tally {
    size_t voters;
    size_t full; /* that answer */
    size_t roomy;
};

/* A voter that does not answer can't take a write, whatever room it has; unless the leader is so
 * new that it can't have heard from everybody. */
static struct tally count_voters(const struct member *member) {
    bool new = member_now(member) - member->office_since < 2 * member->election_timeout;
    struct tally tally = {0};

    for (size_t i = 0; i < member->committed.count; i++) {
        const struct server *server = &member->committed.servers[i];
        bool live = follower_is_live(member, server->id);

        if (server->role != MEMBER_VOTER)
            continue;
        tally.voters++;
        if (space_is_there(member, server->id) || (new && !live))
            tally.roomy++;
        else
            tally.full += live;
    }
    return tally;
}

static size_t majority(const struct tally *tally) {
    return tally->voters / 2 + 1;
}

static uint64_t bytes_of_capacity(uint16_t capacity) {
    return capacity == UINT16_MAX ? UINT64_MAX : (uint64_t)capacity * 1024 * 1024;
}

uint16_t member_capacity(const struct member *member) {
    return member->space.capacity;
}

/* Of a member that responds. */
static uint64_t room_of(const struct member *member, uint64_t id, bool with_unusable) {
    const struct sender *sender = id == member->id ? NULL : member_sender(member, id);
    uint16_t usable = sender ? sender->capacity : member->space.capacity;
    uint16_t unusable = sender ? sender->unusable_capacity : member->space.unusable_capacity;

    return bytes_of_capacity(usable == 0 && with_unusable ? unusable : usable);
}

/* The most that as many voters have as a write needs. Unless so many answer nothing is known. */
static uint64_t room_of_majority(const struct member *member, bool with_unusable) {
    uint64_t rooms[MEMBERS_MAX]; /* the largest first */
    size_t voters = 0, count = 0;

    for (size_t i = 0; i < member->committed.count; i++) {
        const struct server *server = &member->committed.servers[i];
        uint64_t room = room_of(member, server->id, with_unusable);
        size_t at = count;

        voters += server->role == MEMBER_VOTER;
        if (server->role != MEMBER_VOTER || !follower_is_live(member, server->id))
            continue;
        for (count++; at > 0 && rooms[at - 1] < room; at--)
            rooms[at] = rooms[at - 1];
        rooms[at] = room;
    }
    return count > voters / 2 ? rooms[voters / 2] : UINT64_MAX;
}

struct member_room member_room(const struct member *member) {
    uint64_t own = room_of(member, member->id, true);
    struct member_room room = {own, own};

    if (!member_is_leader(member))
        return room;
    room.majority = member->space.room == UINT64_MAX ? UINT64_MAX : room_of_majority(member, true);
    for (size_t i = 0; i < member->send.sender_count; i++) {
        uint64_t id = member->send.senders[i].id, bytes = room_of(member, id, true);

        if (bytes < room.least && follower_is_live(member, id))
            room.least = bytes;
    }
    return room;
}

/* ---- what grows ---- */

static void judge_growth(struct member *member, const struct tally *tally) {
    bool refused = tally->full > 0 && tally->roomy < majority(tally);

    struct journal_event event =
        JOURNAL_EVENT(refused ? MESSAGE_WRITES_REFUSED : MESSAGE_WRITES_ACCEPTED);

    if (refused == member->space.growth_refused)
        return;
    member->space.growth_refused = refused;
    member_event(&event, member, NULL);
    if (refused)
        journal_with(
            LOG_ERR, event.fields,
            "Writes that need space are refused: of %zu voters, only %zu have enough disk space.",
            tally->voters, tally->roomy);
    else
        journal_with(LOG_NOTICE, event.fields,
                     "A majority of the voters have enough disk space again; writes are accepted.");
}

/*
 * A put is written to the log and the state, and its key and old value to the history. The space
 * that this takes is measured only later, so the puts in flight have to fit this many times.
 */
enum { TIMES_WRITTEN = 4 };

bool space_accepts(const struct member *member, size_t size) {
    return !member->space.growth_refused &&
           member->space.growing + size < member->space.room / TIMES_WRITTEN;
}

const char *space_explain_refusal(const struct member *member) {
    if (member->space.room == 0 && room_of_majority(member, true) > 0)
        return "Too many voters cannot write although their disks have space, for example for lack "
               "of inodes or quota; nothing happened. Their alarms name the cause.";
    return "Fewer than a majority of the voters have enough disk space; nothing happened. "
           "Delete keys or free disk space.";
}

/*
 * A large value that a follower has no room for it could not apply, and its log would take the
 * space that it needs to come back: for deletions, for a smaller state, for a restart. So it waits,
 * with all that is behind it, while enough others have room to commit that by themselves.
 */
bool space_holds_values(const struct member *member, const struct sender *sender) {
    const struct raft_configuration *newest = &member->raft.configuration;
    size_t voters = 0, roomy = 0;

    if (sender->capacity > 0 || !follower_is_live(member, sender->id) ||
        sender->pipeline.next <= sender->pipeline.released_until)
        return false;
    for (unsigned i = 0; i < newest->n; i++) {
        bool votes = newest->servers[i].role == RAFT_VOTER;

        voters += votes;
        roomy += votes && space_is_there(member, newest->servers[i].id);
    }
    return roomy > voters / 2;
}

/* A shortage often ends by itself within this time, when the follower compacts its log. */
enum { OFFER_MS = 5000 };

bool space_offers_state(const struct member *member, uint64_t id) {
    const struct sender *sender = member_sender(member, id);

    return sender && sender->withholding.offers_state &&
           sender->withholding.index == sender->pipeline.large_at;
}

/* The deletes that would free a follower's disk come after the withheld values. It gets the state
 * if that fits into its reserve. Otherwise it gets the entries after all, if they fit and free more
 * than they take. The freed space is judged by how much the leader's own state has shrunk, so a new
 * leader counts only the deletes of its own term. */
static void relieve(struct member *member, struct sender *sender, uint64_t state_bytes,
                    uint64_t reserve) {
    struct pipeline *pipeline = &sender->pipeline;
    struct withholding *withholding = &sender->withholding;
    uint64_t now = member_now(member);
    uint64_t withheld =
        entries_bytes(&member->entries, pipeline->large_at, member->applied_index + 1);

    if (withholding->index != pipeline->large_at)
        *withholding = (struct withholding){pipeline->large_at, .offer_at = now + OFFER_MS};
    if (state_bytes > withholding->peak_bytes)
        withholding->peak_bytes = state_bytes;
    if (now < withholding->offer_at)
        return;
    withholding->offer_at = now + OFFER_MS;
    if (state_bytes <= reserve && !withdrawal_withholds_state(member)) {
        withholding->offers_state = true;
        member->effects->snapshot_wanted(member->effects->data, sender->id);
    } else if (withheld <= reserve / 4 * 3 && withholding->peak_bytes - state_bytes > withheld) {
        pipeline->released_until = member->applied_index;
    }
}

void member_relieve_full_followers(struct member *member, uint64_t state_bytes, uint64_t reserve) {
    for (size_t i = 0; member_is_leader(member) && i < member->send.sender_count; i++) {
        struct sender *sender = &member->send.senders[i];

        if (sender->pipeline.large_at != 0 && sender->pipeline.large_at <= member->applied_index)
            relieve(member, sender, state_bytes, reserve);
    }
}

void space_advance(struct member *member) {
    struct tally tally;

    if (member->failed || member->stepping)
        return;
    if (!member_is_leader(member)) {
        member->space.growth_refused = false;
        member->space.room = UINT64_MAX;
        return;
    }
    tally = count_voters(member);
    member->space.room = room_of_majority(member, false);
    judge_growth(member, &tally);
}

void member_set_unusable_capacity(struct member *member, uint16_t capacity) {
    member->space.unusable_capacity = capacity;
}

void space_note_result(struct member *member, uint64_t from,
                       const Raftkv__V1__AppendEntriesResult *result) {
    struct sender *sender = member_sender(member, from);

    if (sender && result->term == member->raft.current_term)
        sender->unusable_capacity = (uint16_t)result->unusable_capacity;
}
