/* An incoming state is stored next to the current one, which has to stay until the incoming one is
 * complete. So a member whose state fills half its disk cannot catch up once it is behind the
 * leader's log. An alarm reports this in advance. */
#include <inttypes.h>

#include "node/storage/storage.h"
#include "store/fs/ballast.h"

enum { MEBIBYTE = 1024 * 1024, CHECK_MS = 10 * 60 * 1000 };

static void log_alarm(const struct node *node, uint64_t needed) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_SNAPSHOT_SPACE_ALARM);

    journal_field(&event, "RAFTKV_ALARM=%s", alarm_name(ALARM_NO_SPACE_FOR_SNAPSHOT));
    journal_with(LOG_WARNING, event.fields,
                 "If this node falls behind, it cannot catch up: a snapshot needs %" PRIu64
                 " MiB, but the disk of %s has only %" PRIu64 " MiB free.",
                 needed / MEBIBYTE, node->directory.path, node->storage->space.free / MEBIBYTE);
}

void snapshot_space_check(struct node *node) {
    struct state_room usage = state_get_room(node->state);
    uint64_t needed = usage.bytes > usage.reclaimable ? usage.bytes - usage.reclaimable : 0;
    struct space *space = &node->storage->space;
    bool alarm;

    /* An incoming state is using the space. */
    if (node->storage->is_staging(node) || node->storage->install.under_way)
        return;
    /* Add a margin for growth. Ending the alarm takes a larger margin, so that the alarm does not
     * flap. */
    needed += needed / (space->snapshot_alarm ? 4 : 8);
    alarm = member_configuration(node->member)->count > 1 && space->free + space->lent < needed;
    if (alarm == space->snapshot_alarm)
        return;
    space->snapshot_alarm = alarm;
    service_set_alarm(node->service, ALARM_NO_SPACE_FOR_SNAPSHOT,
                      alarm ? "no disk space to receive a snapshot" : NULL);
    if (alarm)
        log_alarm(node, needed);
    else
        journal_with(LOG_NOTICE, (const char *[]){MESSAGE_SNAPSHOT_SPACE_AGAIN, NULL},
                     "The disk of %s has space for a snapshot again.", node->directory.path);
}

void snapshot_space_exhausted(struct node *node) {
    node->storage->space.snapshot_checked_until = node->host->now(node->host) + CHECK_MS;
}

/* Refuses a snapshot only after an earlier one has filled the disk. The first attempt is always
 * made, because a snapshot can be much smaller on disk than announced. */
bool snapshot_space_admits(struct node *node, uint64_t index, uint64_t bytes) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_STATE_NOT_STAGED);
    uint64_t free = node->storage->space.free + node->storage->space.lent;

    node->storage->space.incoming_bytes = bytes;
    if (node->host->now(node->host) >= node->storage->space.snapshot_checked_until ||
        bytes <= free || bytes - free <= ballast_size(node->directory.ballast))
        return true;
    node_event(&event, node, index, NULL);
    journal_with(LOG_ERR, event.fields,
                 "The incoming state needs about %" PRIu64 " MiB, but only %" PRIu64
                 " MiB are free. Enlarge the file system, or delete keys.",
                 bytes / MEBIBYTE, free / MEBIBYTE);
    return false;
}
