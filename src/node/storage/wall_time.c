#include "node/storage/wall_time.h"

#include <inttypes.h>
#include <sys/param.h>

#include "node/storage/storage.h"
#include "service/history/clock.h"

enum {
    SECOND_MS = 1000,
    DISAGREEMENT_SEC = 60,
    /* If the last recorded time is older than this at a start, the node cannot tell an outage from
     * a wall clock that is ahead. The gap then does not count toward the age of changes. */
    TRUSTED_OUTAGE_MS = 5 * 60 * SECOND_MS,
};

/* Limits the time in a command, so that the arithmetic cannot overflow. */
constexpr uint64_t TIME_MAX = UINT64_C(1) << 40;

static int64_t end_of(uint64_t time) {
    return (int64_t)(MIN(time, TIME_MAX) + 1) * SECOND_MS;
}

/* Computes wall->offset from `time`, the latest time that was recorded before this start. */
static void inherit_time(struct wall_time *wall, uint64_t time) {
    int64_t recorded = end_of(time) - wall->started;

    wall->offset =
        wall->start_offset - recorded <= TRUSTED_OUTAGE_MS ? wall->start_offset : recorded;
}

uint64_t wall_time_last_write(const struct wall_time *wall, uint64_t applied, uint64_t last_index) {
    /* A leader may have truncated the log since the start. */
    bool is_pending = applied < wall->logged.revision && wall->logged.revision <= last_index;

    return is_pending ? wall->logged.time : wall->applied_time;
}

void wall_time_read_log(struct node *node, uint64_t applied, uint64_t last_index) {
    for (uint64_t index = last_index; index > applied; index--) {
        _cleanup_free_ struct log_entry *entry = NULL;
        uint64_t time;
        size_t count;

        if (log_store_read(node->log, index, 1, 1, &entry, &count) != 0)
            return;
        time = kv_last_time_in(entry, count);
        if (time > 0) {
            node->storage->wall_time.logged = (struct kv_moment){index, time};
            return;
        }
    }
}

void wall_time_start(struct node *node, uint64_t applied, uint64_t time) {
    struct wall_time *wall = &node->storage->wall_time;
    struct host *host = node->host;
    struct member_view view;

    member_get_view(node->member, &view);
    wall->inherited = MAX(applied, view.last_index);
    wall->started = (int64_t)host->now(host);
    wall->start_offset = (int64_t)host->wall_clock(host) - wall->started;
    inherit_time(wall, time);
    wall->applied_time = time;
}

void wall_time_stamp(void *data, struct proposal *proposal) {
    struct node *node = data;

    if (proposal->size + KV_TIME_SIZE_MAX <= ENTRY_SIZE_MAX)
        cluster_clock_stamp(node->service, &proposal->data, &proposal->size);
}

static void check_agreement(struct node *node, uint64_t recorded) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_CLOCK_BEHIND);
    uint64_t own = node->host->wall_clock(node->host) / SECOND_MS;
    bool disagrees = recorded > own + DISAGREEMENT_SEC;

    if (disagrees && !node->storage->wall_time.disagrees)
        journal_with(LOG_WARNING, event.fields,
                     "The time that the leader records for revisions is %" PRIu64
                     " s ahead of this machine's clock. Synchronize the clocks of all members.",
                     recorded - own);
    node->storage->wall_time.disagrees = disagrees;
}

/* A new revision can only lower the offset, so that a local clock that is ahead of the leader's
 * does not make the history look older. */
void wall_time_applied(struct node *node, struct kv_moment moment) {
    struct wall_time *wall = &node->storage->wall_time;

    wall->applied_time = moment.time;
    if (moment.revision <= wall->inherited) {
        inherit_time(wall, moment.time);
        return;
    }
    wall->offset = MIN(wall->offset, end_of(moment.time) - (int64_t)node->host->now(node->host));
    check_agreement(node, moment.time);
}

int64_t wall_time_to_host(const struct wall_time *wall, struct kv_moment moment) {
    if (moment.revision == 0 || moment.revision > wall->inherited)
        return INT64_MAX;
    return end_of(moment.time) - wall->offset;
}

uint64_t wall_time_ended_by(const struct wall_time *wall, int64_t host_time) {
    int64_t time = (host_time + wall->offset) / SECOND_MS - 1;

    return time > 0 ? (uint64_t)time : 0;
}
