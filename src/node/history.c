#include "node/history.h"

#include <sys/param.h>

#include "metrics/statistics.h"
#include "node/node_internal.h"
#include "service/history/history.h"

enum {
    PAUSE_MS = 100, /* between two compactions */
    /* A compaction removes at least this fraction of the limit, so that there are few of them. */
    STEP_FRACTION = 16,
    STORED_AGES = 32,
    FULL_DISK_AGE_MS = 2000,
    /* A full minority refuses no writes, so it must not cost the others all their history. */
    MINORITY_ROOM_MIN = 24 * 1024 * 1024,
    ROOM_MARGIN = 16 * 1024 * 1024, /* of the disk, that the history leaves for writes in flight */
    BYTES_MIN = 256 * 1024,         /* not worth removing for space */
};

static int64_t now_of(const struct node *node) {
    return (int64_t)node->host->now(node->host);
}

/* ---- following the state ---- */

static void set_extent(struct node *node, struct kv_history extent) {
    node->history.extent = extent;
    timeline_forget(&node->history.timeline, extent.floor);
    service_set_compacted_revision(node->service, extent.compacted_revision);
}

static size_t count_ages(const Raftkv__V1__StoredHistory *stored) {
    return stored && stored->ages ? MIN(stored->ages->n_revisions, stored->ages->n_milliseconds)
                                  : 0;
}

int history_load(struct node *node) {
    struct node_history *history = &node->history;
    uint64_t marked = state_floor(node->state), applied, term;
    size_t count;
    bool changed;
    int r = kv_read_stored_history(node->state, &history->loaded.stored);

    if (r != 0)
        return r;
    count = count_ages(history->loaded.stored);
    if (count > 0)
        marked = MAX(marked, history->loaded.stored->ages->revisions[count - 1]);
    r = kv_changed_since(node->state, marked, &changed);
    state_applied(node->state, &applied, &term);
    history->loaded.unmarked = changed ? applied : 0;
    history->loaded.extent = kv_get_history(node->state);
    return r;
}

/* The time since the last compaction is not known, and counts as zero. */
void history_start(struct node *node) {
    struct node_history *history = &node->history;
    const Raftkv__V1__StoredHistory *stored = history->loaded.stored;
    int64_t now = now_of(node);

    history->replicated = stored != NULL;
    history->timeline.count = 0;
    for (size_t i = 0; i < count_ages(stored); i++) {
        int64_t age = (int64_t)MIN(stored->ages->milliseconds[i], INT64_MAX / 4);

        timeline_add(&history->timeline,
                     (struct timeline_mark){stored->ages->revisions[i], now - age}, 0);
    }
    if (history->loaded.unmarked > 0)
        timeline_add(&history->timeline, (struct timeline_mark){history->loaded.unmarked, now}, 0);
    kv_stored_history_free(&history->loaded.stored);
    set_extent(node, history->loaded.extent);
}

void history_applied(struct node *node, const struct service_batch *batch,
                     struct kv_history extent) {
    struct node_history *history = &node->history;
    uint64_t changed = 0;

    for (size_t i = 0; i < batch->count; i++) {
        if (batch->results[i].changed)
            changed = batch->first_index + i;
        history->replicated |= batch->results[i].compacted;
    }
    if (changed > 0)
        timeline_add(&history->timeline, (struct timeline_mark){changed, now_of(node)},
                     1 + history->max_age / (TIMELINE_MARKS_MAX / 2));
    history->compactions += extent.floor > history->extent.floor;
    set_extent(node, extent);
}

/* ---- compacting ---- */

static bool members_can_compact(struct node *node) {
    return kv_protocol(node->state) >= PROTOCOL_OF_HISTORY ||
           known_common_protocol(node) >= PROTOCOL_OF_HISTORY;
}

static void proposal_done(struct proposal *proposal, const struct failure *failure,
                          const void *result) {
    (void)failure, (void)result; /* a compaction that failed is still due */
    container_of(proposal, struct node_history, proposal)->proposing = false;
}

/* The command carries a sample of the timeline, for nodes that restart or receive the state. */
static void propose(struct node *node, uint64_t floor) {
    Raftkv__V1__CompactCommand command = RAFTKV__V1__COMPACT_COMMAND__INIT;
    Raftkv__V1__HistoryAges ages = RAFTKV__V1__HISTORY_AGES__INIT;
    struct node_history *history = &node->history;
    size_t count = MIN(history->timeline.count, STORED_AGES);
    uint64_t revisions[STORED_AGES], milliseconds[STORED_AGES];

    for (size_t i = 0; i < count; i++) {
        struct timeline_mark mark =
            history->timeline.marks[(i + 1) * history->timeline.count / count - 1];

        revisions[i] = mark.revision;
        milliseconds[i] = (uint64_t)(now_of(node) - mark.time);
    }
    ages.revisions = revisions;
    ages.milliseconds = milliseconds;
    ages.n_revisions = ages.n_milliseconds = count;
    command.revision = floor + 1;
    command.ages = &ages;
    history->proposing = true;
    history->proposal = (struct proposal){.type = ENTRY_COMMAND, .done = proposal_done};
    kv_encode_compact(&command, &history->proposal.data, &history->proposal.size);
    member_propose(node->member, &history->proposal);
}

static void run_plan(struct job *job) {
    struct node *node = container_of(job, struct node, history.plan.job);
    struct node_history *history = &node->history;
    uint64_t floor = 0;
    int r = state_floor_for_bytes(node->state, history->plan.bytes, &floor);

    history->plan.floor = MAX(history->plan.floor, floor);
    if (r == 0 && history->plan.local)
        r = kv_trim_history(node->state, history->plan.floor);
    history->plan.extent = kv_get_history(node->state);
    history->plan.backlog = state_get_backlog(node->state);
    history->plan.result = r;
}

static void plan_done(struct job *job) {
    struct node *node = container_of(job, struct node, history.plan.job);
    struct node_history *history = &node->history;

    history->planning = false;
    if (history->plan.result != 0) {
        node_state_fatal(node, "Cannot compact the history", history->plan.result);
    } else if (history->plan.local) {
        history->compactions++;
        merge_note_applied(node, &history->plan.backlog); /* only a flush frees the space */
        set_extent(node, history->plan.extent);
    } else if (history->plan.floor > history->extent.floor && members_can_compact(node)) {
        propose(node, history->plan.floor);
    }
}

/* ---- the policy ---- */

struct retention {
    uint64_t age, bytes;
    bool local; /* trim without a command */
};

/* The history takes at most two thirds of the space that it shares with future writes. */
static uint64_t affordable_bytes(const struct node *node) {
    uint64_t least = MAX(member_least_room(node->member), MINORITY_ROOM_MIN);
    uint64_t room = MIN(MIN(member_room(node->member), least), UINT64_MAX / 4);

    return room > ROOM_MARGIN ? 2 * (room - ROOM_MARGIN) : BYTES_MIN;
}

/* Returns false if it is not for this node to compact. */
static bool find_retention(struct node *node, struct retention *ret) {
    const struct node_history *history = &node->history;
    bool can_compact = members_can_compact(node);
    struct member_view view;

    member_get_view(node->member, &view);
    *ret = (struct retention){history->max_age, MIN(history->max_bytes, affordable_bytes(node)),
                              false};
    /* The changes of new keys take space too, but only old versions count as bytes. */
    if (member_room(node->member) <= ROOM_MARGIN)
        ret->age = MIN(ret->age, FULL_DISK_AGE_MS);
    if (view.serving && can_compact)
        return true;
    /* A node that is replaying the log may yet meet a command that reads what it would trim. */
    if (history->replicated || !view.readable || view.role == MEMBER_NONE || view.installing)
        return false;
    ret->local = true;
    /* Leave it to the leader, unless that has not met every member and so does not act. */
    if (can_compact) {
        ret->age = 2 * MAX(ret->age, HISTORY_MS_DEFAULT);
        ret->bytes = 2 * MAX(history->max_bytes, HISTORY_BYTES_DEFAULT);
    }
    return true;
}

void history_advance(struct node *node) {
    struct node_history *history = &node->history;
    struct retention retention;
    int64_t now, due;
    bool too_large;

    history->deadline = UINT64_MAX;
    if (history->timeline.count == 0 || history->planning || history->proposing || node->stopping ||
        !find_retention(node, &retention))
        return;
    now = now_of(node);
    too_large = history->extent.bytes > retention.bytes;
    due =
        history->timeline.marks[0].time + (int64_t)(retention.age + retention.age / STEP_FRACTION);
    due = MAX(too_large ? now : due, (int64_t)history->not_before);
    if (now < due) {
        history->deadline = (uint64_t)due;
        return;
    }
    history->not_before = (uint64_t)now + PAUSE_MS;
    history->planning = true;
    history->plan.job = (struct job){.run = run_plan, .done = plan_done};
    history->plan.local = retention.local;
    history->plan.floor = timeline_revision_at(&history->timeline, now - (int64_t)retention.age);
    history->plan.bytes = retention.bytes - (too_large ? retention.bytes / STEP_FRACTION : 0);
    node->host->submit(node->host, LANE_STATE, &history->plan.job);
}

/* ---- reporting ---- */

void history_fill_status(const struct node *node, Raftkv__V1__MemberStatus *status) {
    const struct node_history *history = &node->history;

    status->compacted_revision = history->extent.compacted_revision;
    status->history_bytes = history->extent.bytes;
    if (history->timeline.count > 0)
        status->history_milliseconds = (uint64_t)(now_of(node) - history->timeline.marks[0].time);
}

void history_add_statistics(const struct node *node, struct statistics *statistics) {
    const struct node_history *history = &node->history;

    statistics_add(statistics, STATISTIC_HISTORY_REVISION, NULL,
                   history->extent.compacted_revision);
    statistics_add(statistics, STATISTIC_HISTORY_BYTES, NULL, history->extent.bytes);
    statistics_add(statistics, STATISTIC_HISTORY_COMPACTIONS, NULL, history->compactions);
}
