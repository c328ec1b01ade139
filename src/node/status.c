/* status: what the service asks of the node around it: compactions, how far snapshots have come,
 * and to end when the state can't be read. */
#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/param.h>

#include "node/parts.h"

struct node_facts status_get_facts(void *data, const struct member_view *view) {
    const struct node *node = data;
    const uint64_t *ages = node->storage->slow_disk.ages;
    uint64_t reads = MAX(ages[LANE_STATE], ages[LANE_READERS]);
    uint64_t blocking = MAX(reads, ages[LANE_LOG]);
    uint64_t background = MAX(ages[LANE_MERGE], ages[LANE_BACKGROUND]);

    return (struct node_facts){
        .duplicate = member_is_restricted(node->member, RESTRICTION_IS_COPY) ||
                     member_is_restricted(node->member, RESTRICTION_SECOND_CLUSTER),
        .rolled_back = rollback_is_suspected(node),
        .in_repair = node_is_in_repair(node),
        .damaged = node->storage->scrubbing.status.affects_keys,
        .listed = view->role != MEMBER_NONE || member_is_peer(node->member, view->id),
        .turned_away = node->peers->turned_away,
        .stranded = view->leader == 0 && announce_is_unanswered(node),
        .longest_job_ms = MAX(blocking, background),
        .blocking_job_ms = blocking,
    };
}

void status_compact(void *data) {
    compaction_start(data);
}

bool status_compacting(void *data, uint64_t *ret_done, uint64_t *ret_total) {
    return merge_progress(data, ret_done, ret_total);
}

/* Damaged history fails only the requests that read it. */
void status_state_failed(void *data, int error) {
    if (error != -ENODATA)
        node_state_fatal(data, "The state can't be read", error);
}

/* A member that votes without a state has no applied list in which to look up its leader. Yet it
 * counts towards that leader's majority. */
static void fill_leader(const struct node *node, Raftkv__V1__MemberStatus *status) {
    struct configuration members;
    const struct server *leader;
    struct member_view view;

    member_get_view(node->member, &view);
    member_peers(node->member, &members);
    leader = configuration_find(&members, view.leader);
    if (leader && leader->id != view.id && !status->leader[0])
        status->leader = xstrdup(leader->name);
}

static void add_latest_members(const struct node *node, Raftkv__V1__MemberStatus *status) {
    struct configuration latest;

    if (member_newest_configuration_index(node->member) == member_configuration(node->member)->index)
        return;
    member_peers(node->member, &latest);
    status->latest_members = xcalloc(latest.count, sizeof *status->latest_members);
    for (size_t i = 0; i < latest.count; i++) {
        const struct server *server = &latest.servers[i];
        Raftkv__V1__Member *member = xmalloc(sizeof *member);

        raftkv__v1__member__init(member);
        member->name = xstrdup(server->name);
        member->client_address = xstrdup(server->client_address);
        member->role = server->role == MEMBER_VOTER ? RAFTKV__V1__ROLE__ROLE_VOTER
                                                    : RAFTKV__V1__ROLE__ROLE_NONVOTER;
        status->latest_members[status->n_latest_members++] = member;
    }
}

void status_fill(void *data, Raftkv__V1__MemberStatus *status) {
    struct node *node = data;
    const struct staging *staging = &node->transfers->staging;

    status->free_bytes = node->storage->space.free == UINT64_MAX ? 0 : node->storage->space.free;
    status->state_bytes = state_get_room(node->state).bytes;
    status->data_bytes = state_get_room(node->state).live_bytes;
    if (node->repair->phase == REPAIR_VOTING)
        fill_leader(node, status);
    status->sync_microseconds = (uint32_t)member_measured_sync_time(node->member);
    history_fill_status(node, status);
    status->repair_reason = node->repair->reason;
    status->last_term = member_last_term(node->member);
    status->last_write =
        wall_time_last_write(&node->storage->wall_time, status->applied_index, status->last_index);
    status->last_backup = last_backup_time(node);
    status->quota = xasprintf("%" PRIu64, node->storage->quota.bytes);
    add_latest_members(node, status);
    status->snapshot_count = node->storage->compaction.stats.count;
    status->snapshot_index = node->storage->compaction.stats.index;
    status->snapshot_milliseconds = node->storage->compaction.stats.duration_ms;
    status->snapshot_bytes = node->storage->compaction.stats.bytes;
    if (staging->number != 0)
        status->receiving = progress_describe(node, &staging->progress, staging->from_name);
    status->sending = xcalloc(STREAMS_MAX, sizeof *status->sending);
    for (size_t i = 0; i < STREAMS_MAX; i++) {
        const struct stream *stream = &node->transfers->streams[i];

        if (stream->phase == STREAM_SENDING || stream->phase == STREAM_STAGED)
            status->sending[status->n_sending++] = progress_describe(
                node, &stream->progress,
                configuration_name_of(member_configuration(node->member), stream->to));
    }
}
