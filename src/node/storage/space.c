/*
 * space: watches the free space on the node's disk. While there is less than the reserve, or a
 * write has failed for lack of space, the member reports a full disk and the alarm no-space is
 * raised; both end by themselves. A failed write is retried where it failed. On a nearly full disk,
 * the node also flushes its tables at a smaller size, and keeps less of its log.
 *
 * Other programs may fill the disk to the last block, so the node keeps a ballast
 * (store/fs/ballast.h). Its basic size is enough for new log files and one merge step. It grows
 * with the key files, so that the node can merge all of them, and includes room for the largest
 * flush. That room covers the tombstones of the largest lease, or several tables on a disk with
 * space to spare.
 *
 * Ordinary writes cannot take the last quarter of the basic size, which the next start needs. An
 * incoming snapshot may take half of that quarter, because the new state may be smaller than the
 * old.
 */
#include "store/fs/space.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "node/storage/storage.h"
#include "store/fs/ballast.h"

enum {
    LOOK_MS = 1000,
    /* With so much beyond twice the reserve, writes look only so often: no disk is filled that
       fast. */
    PLENTY = 1024 * 1024 * 1024,
    PLENTY_LOOK_MS = 20,
    MEBIBYTE = 1024 * 1024,
    LOG_MIN = 8 * MEBIBYTE, /* a file of the log, which goes as a whole */
    TABLE_MIN = MEBIBYTE,
    /* The frozen and the active table together weigh at most so many times the basic limit. */
    TABLE_FACTOR = 5,
    MERGE_BALLAST_MAX = 64 * MEBIBYTE, /* for merging all runs, once their files have full size */
};

static bool refuses_snapshots(const struct node *node) {
    return node->host->now(node->host) < node->storage->staging_not_before;
}

static bool is_waiting(const struct node *node) {
    return retry_is_needed(&node->storage->write_retry) ||
           retry_is_needed(&node->storage->merge.retry) ||
           retry_is_needed(&node->storage->install.retry) ||
           retry_is_needed(&node->storage->compaction.retry) || refuses_snapshots(node);
}

/* The end of a lease cannot be refused. Before it frees anything, it writes two tombstones for each
 * key, whose name is also that of a shared record. */
static uint64_t bytes_to_end_lease(const struct node *node) {
    return MIN(state_get_room(node->state).shared_names, LEASE_BYTES_MAX) * 5 / 2;
}

uint64_t space_reserved(const struct node *node) {
    return MAX(node->storage->space.reserve,
               node->storage->space.reserve / 2 + bytes_to_end_lease(node));
}

/* To end, an alarm needs an eighth more than the reserve, so that it does not come and go with each
 * file of the log. */
uint64_t space_room(const struct node *node) {
    const struct space *space = &node->storage->space;
    uint64_t kept = space_reserved(node) + (space->alarm ? space->reserve / 8 : 0);

    if (space->free == UINT64_MAX)
        return UINT64_MAX;
    return space->free + space->lent > kept ? space->free + space->lent - kept : 0;
}

/* While an incoming state is refused, the room that it would leave: a shorter history may let it
 * fit. */
static uint64_t find_unusable_room(const struct node *node) {
    uint64_t room = space_room(node);

    return refuses_snapshots(node) ? room - MIN(room, node->storage->space.incoming_bytes) : room;
}

static enum shortage find_cause(const struct node *node) {
    if (node->storage->space.lacks_inodes)
        return SHORTAGE_INODES;
    if (find_unusable_room(node) < LOG_MIN)
        return SHORTAGE_SPACE;
    return store_exceeded_quota() ? SHORTAGE_QUOTA : SHORTAGE_UNKNOWN;
}

static const struct {
    const char *alarm, *disk;
} shortages[] = {
    [SHORTAGE_LOW] = {"low disk space", NULL},
    [SHORTAGE_SPACE] = {"low disk space", "is full"},
    [SHORTAGE_INODES] = {"no free inodes", "has no free inodes"},
    [SHORTAGE_QUOTA] = {"disk quota exceeded", "has exceeded its quota"},
    [SHORTAGE_UNKNOWN] = {"the disk refuses writes", "refuses writes although space is free"},
};

const char *space_explain(const struct node *node) {
    return shortages[find_cause(node)].disk;
}

static void say(const struct node *node) {
    const struct space *space = &node->storage->space;
    const char *const fields[] = {
        space->alarm ? MESSAGE_DISK_ALARM : MESSAGE_DISK_ALARM_ENDED,
        space->alarm ? "RAFTKV_ALARM=no-space" : "RAFTKV_ALARM=",
        NULL,
    };
    unsigned long long free = space->free / MEBIBYTE, reserve = space_reserved(node) / MEBIBYTE;

    if (space->shortage == SHORTAGE_NONE)
        journal_with(LOG_NOTICE, fields,
                     "The disk of %s has enough space again: %llu MiB are free.",
                     node->directory.path, free);
    else if (space->shortage == SHORTAGE_LOW)
        journal_with(LOG_ERR, fields,
                     "The disk of %s is low on space: %llu MiB are free, and %llu MiB are kept in "
                     "reserve (ReserveBytes=).",
                     node->directory.path, free, reserve);
    else
        journal_with(LOG_ERR, fields, "The disk of %s %s; writes are waiting. %llu MiB are free.",
                     node->directory.path, shortages[space->shortage].disk, free);
}

static void set_shortage(struct node *node, enum shortage shortage) {
    struct space *space = &node->storage->space;
    const char *before = shortages[space->shortage].alarm, *alarm = shortages[shortage].alarm;

    space->shortage = shortage;
    if (before && alarm ? strcmp(before, alarm) == 0 : before == alarm)
        return;
    space->alarm = shortage != SHORTAGE_NONE;
    node->changed = true;
    service_set_alarm(node->service, ALARM_NO_SPACE, alarm);
    say(node);
    if (shortage == SHORTAGE_LOW)
        compaction_start(node); /* that is what can be given back */
}

static uint16_t capacity_of(uint64_t room) {
    return room == 0 ? 0 : (uint16_t)MIN(MAX(room / MEBIBYTE, 1), UINT16_MAX);
}

void space_update(struct node *node) {
    uint64_t room = space_room(node);
    bool waiting = is_waiting(node);

    set_shortage(node, waiting ? find_cause(node) : room == 0 ? SHORTAGE_LOW : SHORTAGE_NONE);
    member_set_unusable_capacity(node->member, waiting ? capacity_of(find_unusable_room(node)) : 0);
    member_set_capacity(node->member, waiting ? 0 : capacity_of(room));
}

uint64_t space_for_log(const struct node *node, uint64_t limit) {
    return MIN(MAX(node->storage->space.free / 8, LOG_MIN), limit);
}

static bool has_plenty(const struct space *space) {
    return !space->alarm && space->free >= 2 * space->reserve + PLENTY;
}

uint64_t space_for_table(const struct node *node) {
    uint64_t share = node->storage->space.free / 128, limit = node->limits.table_bytes;

    /* Each flush rewrites the small values of hot keys, so fewer flushes are worth more memory. */
    if (has_plenty(&node->storage->space))
        limit += MIN(2 * node->storage->merge.backlog.copied, limit);
    return MIN(MAX(share, TABLE_MIN), limit);
}

/* ---- the ballast ---- */

void space_set_ballast(struct node *node, uint64_t size) {
    struct space *space = &node->storage->space;

    if (ballast_size(node->directory.ballast) > 0 && space->ballast.last == 0)
        space->ballast.last = size;
    space->ballast.full = size;
    ballast_keep(node->directory.ballast, size / 4);
}

/* Beyond the basic size: for the largest flush, and for a merge of all runs. */
static uint64_t extra_ballast(const struct node *node) {
    uint64_t tables =
        has_plenty(&node->storage->space) ? TABLE_FACTOR * node->limits.table_bytes : 0;
    uint64_t merge = MIN(state_get_room(node->state).key_bytes / 16, MERGE_BALLAST_MAX);

    return MAX(tables, bytes_to_end_lease(node) / MEBIBYTE * MEBIBYTE) +
           merge / MEBIBYTE * MEBIBYTE;
}

/*
 * What it takes raises no alarm. While there is one it comes first: what the logs give back would
 * otherwise go to the programs that have filled the disk.
 */
static uint64_t find_ballast(const struct node *node) {
    const struct space *space = &node->storage->space;
    uint64_t size = ballast_size(node->directory.ballast);
    uint64_t left = space->alarm ? LOG_MIN : space->reserve + space->reserve / 4;
    uint64_t full = space->ballast.full > 0 ? space->ballast.full + extra_ballast(node) : 0;
    uint64_t lacks = full > size ? full - size : 0;

    if (space->free == UINT64_MAX || space->free <= left)
        return size;
    return size + (space->free - left < lacks ? space->free - left : lacks);
}

/* Most calls that find no space take it from there themselves; setting a file's size does not. */
static void run_ballast(struct node *node) {
    struct space *space = &node->storage->space;

    if (space->ballast.asked)
        (void)ballast_give_for(node->directory.log_path);
    else
        space->ballast.result = ballast_build(node->directory.ballast, space->ballast.wanted);
}

static void say_ballast(struct node *node) {
    struct space *space = &node->storage->space;
    uint64_t size = ballast_size(node->directory.ballast);
    const char *path = node->directory.path;

    if (size < space->ballast.last && space->alarm && !space->ballast.used) {
        space->ballast.used = true;
        journal(LOG_WARNING,
                "The disk of %s %s: deletions, reads and restarts now use the space reserved in "
                "%s/ballast (%llu MiB left).",
                path, space_explain(node), path, (unsigned long long)size / MEBIBYTE);
    } else if (space->ballast.used && size >= space->ballast.full) {
        space->ballast.used = false;
        journal(LOG_NOTICE, "The disk of %s has %llu MiB reserved again, in %s/ballast.", path,
                (unsigned long long)size / MEBIBYTE, path);
    }
    if (space->ballast.result == -EOPNOTSUPP && space->ballast.full > 0) {
        space->ballast.full = 0;
        journal(LOG_NOTICE,
                "Cannot reserve space on the disk of %s: its file system does not support "
                "preallocation. If the disk fills up, deletions and restarts will wait for space.",
                path);
    }
    space->ballast.last = size;
}

/* ---- looking ---- */

/* What is on its way from the state to the disk has its space already. */
struct space_look space_look(const struct node *node) {
    uint64_t unwritten = state_get_room(node->state).unwritten;
    struct disk_room log, state;
    struct space_look look = {.wanted = true,
                              .result = store_measure_disk(node->directory.log_path, &log)};

    if (look.result == 0)
        look.result = store_measure_disk(node->directory.state_path, &state);
    if (look.result < 0)
        return look;
    state.bytes -= MIN(state.bytes, unwritten);
    look.free = MIN(log.bytes, state.bytes);
    look.lent = MIN(log.bytes + log.lent, state.bytes + state.lent) - look.free;
    look.lacks_inodes = log.lacks_inodes || state.lacks_inodes;
    return look;
}

bool space_wants_look(const struct node *node) {
    const struct space *space = &node->storage->space;

    return !has_plenty(space) || node->host->now(node->host) >= space->seen_at + PLENTY_LOOK_MS;
}

void space_seen(struct node *node, struct space_look look) {
    struct space *space = &node->storage->space;

    if (!look.wanted)
        return;
    space->seen_at = node->host->now(node->host);
    space->lacks_inodes = look.lacks_inodes;
    if (look.result == 0) {
        space->free = look.free;
        space->lent = look.lent;
    } else if (!space->failed) {
        journal(LOG_WARNING, "Cannot determine the free space of %s: %s.", node->directory.path,
                strerror(-look.result));
    }
    space->failed = look.result != 0;
    space_update(node);
}

static void run_look(struct job *job) {
    struct node *node = container_of(job, struct storage, space.job)->node;

    run_ballast(node);
    node->storage->space.found = space_look(node);
}

static void look_done(struct job *job) {
    struct node *node = container_of(job, struct storage, space.job)->node;
    struct space *space = &node->storage->space;
    struct state_room room = state_get_room(node->state);

    space_seen(node, space->found);
    member_relieve_full_followers(node->member, room.live_bytes + room.history_bytes,
                                  space->reserve);
    say_ballast(node);
    snapshot_space_check(node);
    space->under_way = false;
    space->look_at = node->host->now(node->host) + LOOK_MS;
}

void space_init(struct node *node) {
    node->storage->space = (struct space){
        .free = UINT64_MAX, /* until it has been looked at */
    };
}

void space_tick(struct node *node) {
    struct space *space = &node->storage->space;

    if (space->under_way || node->stopping || node->host->now(node->host) < space->look_at)
        return;
    space->under_way = true;
    space->ballast.asked = retry_is_needed(&node->storage->write_retry) ||
                           retry_is_needed(&node->storage->compaction.retry);
    space->ballast.wanted = find_ballast(node);
    space->job = (struct job){.run = run_look, .done = look_done};
    node->host->submit(node->host, LANE_BACKGROUND, &space->job);
}

uint64_t space_deadline(const struct node *node) {
    return node->storage->space.under_way || node->stopping ? UINT64_MAX
                                                            : node->storage->space.look_at;
}

bool space_busy(const struct node *node) {
    return node->storage->space.under_way;
}
