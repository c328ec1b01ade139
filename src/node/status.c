/* status: what the service asks of the node around it: compactions, how far snapshots have come,
 * and to end when the state can't be read. */
#include <errno.h>
#include <string.h>

#include "node/parts.h"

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

void status_fill(void *data, Raftkv__V1__MemberStatus *status) {
    struct node *node = data;
    const struct staging *staging = &node->transfers->staging;

    status->free_bytes = node->storage->space.free == UINT64_MAX ? 0 : node->storage->space.free;
    status->state_bytes = state_get_room(node->state).bytes;
    history_fill_status(node, status);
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
