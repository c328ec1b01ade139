/*
 * backups: the state on its way to clients that ask for it, chunk by chunk. One snapshot of the
 * state each, read on the reader lanes, so that writes and compactions go on. The
 * chunk given last is kept, for a client whose connection broke; nothing is made before it is asked
 * for. A client that asks no more, or too slowly, is given up, because what changes meanwhile is
 * kept aside for it.
 *
 * So that a backup includes all acknowledged writes, raftkvctl first waits until this node has
 * applied the cluster's current revision. The client does the waiting because that works with nodes
 * of every version.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "backup/format/backup.h"
#include "base/version.h"
#include "kv/backup.h"
#include "kv/mvcc/times.h"
#include "node/storage/scrubbing.h"
#include "node/transfer/transfer.h"

static struct backup *find(struct node *node, uint64_t token) {
    for (size_t i = 0; i < BACKUP_PLACES; i++)
        if (node->transfers->backups[i].token == token && !node->transfers->backups[i].ended)
            return &node->transfers->backups[i];
    return NULL;
}

/* ---- the end ---- */

static void run_close(struct reader_job *job, struct state *view) {
    struct backup *backup = container_of(job, struct backup, job);

    (void)view;
    backup->snapshot = snapshot_close(backup->snapshot);
}

static void close_done(struct reader_job *job) {
    struct backup *backup = container_of(job, struct backup, job);

    buffer_deinit(&backup->header);
    buffer_deinit(&backup->chunk);
    *backup = (struct backup){0};
}

/* Only the first job needs a view, which the snapshot then copies. */
static void submit(struct backup *backup, void (*run)(struct reader_job *job, struct state *view),
                   void (*done)(struct reader_job *job)) {
    backup->job = (struct reader_job){run, done, .is_bulk = true, .has_own_view = backup->job.run};
    backup->job_under_way = true;
    reader_lanes_submit(backup->node->reader_lanes, &backup->job);
}

static void end(struct backup *backup) {
    backup->ended = true;
    if (!backup->job_under_way)
        submit(backup, run_close, close_done); /* otherwise when the job is done */
}

static void say_given_up(const struct backup *backup, uint64_t now) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_BACKUP_GIVEN_UP);

    node_event(&event, backup->node, backup->index, NULL);
    journal_with(
        LOG_NOTICE, event.fields,
        "Aborting a backup: the client read %llu bytes in %llu s, and nothing in the last %llu s.",
        (unsigned long long)backup->taken, (unsigned long long)(now - backup->begun) / 1000,
        (unsigned long long)(now - backup->advanced) / 1000);
}

static void give_up(struct backup *backup, const struct failure *failure) {
    struct service *service = backup->node->service;
    uint64_t token = backup->token;

    end(backup);
    service_backup_ended(service, token, failure);
}

int backups_end(void *data, uint64_t token, struct failure *failure) {
    struct backup *backup = find(data, token);

    if (!backup)
        return failure_set(failure, ERROR_NOT_FOUND, "This node has no such backup.");
    end(backup);
    return 0;
}

/* Each whole MiB of a chunk adds the time that it needs at the required pace. The usual pause
 * remains, for a gap in the line. */
static uint64_t idle_ms_of(const struct backup *backup) {
    const uint64_t mib = 1024 * 1024;

    return BACKUP_IDLE_MS + backup->chunk.size / mib * (mib * 1000 / BACKUP_PACE);
}

/* By when the client has to have asked for the next chunk. To ask for the same one again is no
 * progress. */
static uint64_t deadline_of(const struct backup *backup) {
    uint64_t idle, pace;

    if (backup->token == 0 || backup->job_under_way)
        return UINT64_MAX;
    idle = backup->advanced + idle_ms_of(backup);
    pace = backup->begun + BACKUP_GRACE_MS + backup->taken * 1000 / BACKUP_PACE;
    return idle < pace ? idle : pace;
}

void backups_tick(struct node *node) {
    uint64_t now = node->host->now(node->host);

    for (size_t i = 0; i < BACKUP_PLACES; i++) {
        struct backup *backup = &node->transfers->backups[i];
        struct failure failure;

        if (now < deadline_of(backup))
            continue;
        say_given_up(backup, now);
        if (now >= backup->advanced + idle_ms_of(backup))
            failure_set(&failure, ERROR_TIMEOUT,
                        "The backup was aborted: the client requested no new chunk for %d s. It "
                        "has stopped, or its line is too slow.",
                        (int)(idle_ms_of(backup) / 1000));
        else
            failure_set(&failure, ERROR_TIMEOUT,
                        "The backup was aborted: the client read less than %d bytes a second.",
                        BACKUP_PACE);
        give_up(backup, &failure);
    }
}

uint64_t backups_deadline(const struct node *node) {
    uint64_t deadline = UINT64_MAX;

    for (size_t i = 0; i < BACKUP_PLACES; i++)
        if (deadline_of(&node->transfers->backups[i]) < deadline)
            deadline = deadline_of(&node->transfers->backups[i]);
    return deadline;
}

/* ---- chunks ---- */

static void run_next(struct reader_job *job, struct state *view) {
    struct backup *backup = container_of(job, struct backup, job);

    (void)view;
    backup->chunk.size = 0;
    backup->result =
        snapshot_next(backup->snapshot, SNAPSHOT_CHUNK_BYTES, &backup->chunk, &backup->last);
    backup->taken += backup->chunk.size;
    if (backup->last)
        backup->snapshot = snapshot_close(backup->snapshot);
}

static void run_open(struct reader_job *job, struct state *view) {
    struct backup *backup = container_of(job, struct backup, job);
    struct backup_header header = {.cluster_id = backup->cluster_id, .replaces = backup->replaces};

    backup->result = kv_open_backup(&backup->snapshot, view);
    if (backup->result != 0)
        return;
    snprintf(header.version, sizeof header.version, "%s", raftkv_version);
    header.snapshot = *snapshot_header(backup->snapshot);
    (void)kv_current_time(view, &header.last_write);
    backup->index = header.snapshot.index;
    backup->total = header.snapshot.bytes_estimate;
    backup_header_encode(&header, &backup->header);
    run_next(job, view);
}

/* The chunk that was given last is given once more. */
static void run_again(struct reader_job *job, struct state *view) {
    (void)job, (void)view;
}

static void explain(int result, struct failure *failure) {
    if (result == ERROR_BUSY)
        failure_set(failure, ERROR_BUSY,
                    "This node is already sending the maximum number of snapshots and backups.");
    else if (result == ERROR_UNAVAILABLE)
        failure_set(failure, ERROR_UNAVAILABLE, "This node has no state yet.");
    else if (result == -ESTALE)
        failure_set(
            failure, ERROR_UNAVAILABLE,
            "The node installed the leader's state during the backup; start the backup again.");
    else if (result == -ENOSPC)
        failure_set(failure, ERROR_NO_SPACE,
                    "There is no disk space for the old values that the backup needs.");
    else
        failure_set(failure, ERROR_INTERNAL,
                    "The state can't be read: %s. Back up another member. If none is intact, stop "
                    "this one and run " SALVAGE_COMMAND ".",
                    strerror(-result));
}

/* To a client that has gone before it was told of the backup nobody can give it any more. */
static void give(struct backup *backup) {
    const struct service_backup chunk = {
        .token = backup->token,
        .header = backup->sequence == 0 ? backup->header.data : NULL,
        .header_size = backup->sequence == 0 ? backup->header.size : 0,
        .chunk = backup->chunk.data,
        .chunk_size = backup->chunk.size,
        .last = backup->last,
        .done = backup->taken,
        .total = backup->total,
    };
    struct failure failure;

    if (service_backup_read(backup->node->service, backup->token, &chunk, NULL))
        backup->known = true;
    if (backup->known)
        return;
    failure_set(&failure, ERROR_UNAVAILABLE,
                "The client that requested the backup has disconnected.");
    give_up(backup, &failure);
}

static void refuse(struct backup *backup) {
    struct failure failure;

    if (backup->result != 0)
        explain(backup->result, &failure);
    else
        failure_set(&failure, ERROR_NOT_FOUND,
                    "The backup was closed while this chunk was being read.");
    service_backup_read(backup->node->service, backup->token, NULL, &failure);
}

static void say_read(const struct backup *backup) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_BACKUP_READ);

    node_event(&event, backup->node, backup->index, NULL);
    journal_with(LOG_INFO, event.fields, "A backup of the state at index %llu has been read.",
                 (unsigned long long)backup->index);
}

static void read_done(struct reader_job *job) {
    struct backup *backup = container_of(job, struct backup, job);
    struct node *node = backup->node;

    backup->job_under_way = false;
    if (backup->result == -EIO)
        scrubbing_note_failed_read(node, backup->result);
    if (backup->result != 0 || backup->ended) {
        end(backup);
        refuse(backup);
    } else {
        if (backup->last)
            say_read(backup);
        give(backup);
    }
}

static int begin(struct node *node, uint64_t *ret_token, struct failure *failure) {
    struct backup *backup = NULL;
    unsigned being_read = 0;
    uint64_t token;

    for (size_t i = 0; i < BACKUP_PLACES; i++)
        if (node->transfers->backups[i].token == 0)
            backup = &node->transfers->backups[i];
        else if (!node->transfers->backups[i].ended)
            being_read++;
    if (!backup || being_read >= BACKUPS_MAX)
        return failure_set(failure, ERROR_BUSY,
                           "This node is already serving %d backups, which is the limit.",
                           BACKUPS_MAX);
    do
        token = node->host->random(node->host);
    while (token == 0);
    *backup = (struct backup){
        .node = node,
        .token = token,
        .cluster_id = node->identity.cluster_id,
        .replaces = node->identity.replaces,
        .begun = node->host->now(node->host),
        .advanced = node->host->now(node->host),
    };
    *ret_token = token;
    submit(backup, run_open, read_done);
    return 0;
}

int backups_read(void *data, uint64_t *token, uint64_t sequence, struct failure *failure) {
    struct node *node = data;
    struct backup *backup;

    if (*token == 0)
        return begin(node, token, failure);
    backup = find(node, *token);
    if (!backup)
        return failure_set(failure, ERROR_NOT_FOUND,
                           "This node has no open backup with this token.");
    if (backup->job_under_way)
        return failure_set(failure, ERROR_BUSY,
                           "Another chunk of this backup is being read; request one at a time.");
    if (sequence == backup->sequence) {
        submit(backup, run_again, read_done);
        return 0;
    }
    if (backup->last || sequence != backup->sequence + 1)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "Chunk %llu cannot be requested after chunk %llu%s.",
                           (unsigned long long)sequence, (unsigned long long)backup->sequence,
                           backup->last ? ", which is the last one" : "");
    backup->sequence = sequence;
    backup->advanced = node->host->now(node->host);
    submit(backup, run_next, read_done);
    return 0;
}

/* ---- for the others ---- */

bool backups_busy(const struct node *node) {
    for (size_t i = 0; i < BACKUP_PLACES; i++)
        if (node->transfers->backups[i].job_under_way)
            return true;
    return false;
}

void backups_deinit(struct node *node) {
    for (size_t i = 0; i < BACKUP_PLACES; i++) {
        struct backup *backup = &node->transfers->backups[i];

        check(!backup->job_under_way);
        snapshot_close(backup->snapshot);
        buffer_deinit(&backup->header);
        buffer_deinit(&backup->chunk);
    }
}
