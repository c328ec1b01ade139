/*
 * staging: a state that the leader streams to this node because its log no longer holds what this
 * node lacks. It is written beside the current state on the background lane, chunk by chunk, each
 * acknowledged when it is staged; when it is complete and durable raft may install it.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "node/storage/storage.h"
#include "node/transfer/transfer.h"
#include "store/fs/ballast.h"

enum { FULL_DISK_MS = 5 * 1000, SILENCE_MS = 120 * 1000, POLL_MS = 500 };

static void send_ack(struct node *node, uint64_t to, uint64_t number, uint64_t next, bool complete,
                     bool unknown) {
    Raftkv__V1__SnapshotAck ack = RAFTKV__V1__SNAPSHOT_ACK__INIT;
    Raftkv__V1__PeerMessage peer = RAFTKV__V1__PEER_MESSAGE__INIT;
    uint8_t *data;
    size_t size;

    ack.stream = number;
    ack.next = next;
    ack.complete = complete;
    ack.unknown = unknown;
    peer.body_case = RAFTKV__V1__PEER_MESSAGE__BODY_SNAPSHOT_ACK;
    peer.snapshot_ack = &ack;
    data = pack(&peer.base, 0, &size);
    node->host->send(node->host, to, true, data, size);
}

static void acknowledge(struct node *node) {
    struct staging *staging = &node->transfers->staging;

    send_ack(node, staging->from, staging->number, staging->staged + 1, staging->complete, false);
}

/* The leader gives up the stream, whose successor may be smaller, and is ignored for a while. */
static void postpone(struct node *node, uint64_t leader, uint64_t number) {
    node->storage->staging_not_before = node->host->now(node->host) + FULL_DISK_MS;
    send_ack(node, leader, number, 1, false, true);
}

/* ---- the end ---- */

static void run_discard(struct job *job) {
    struct transfers *transfers = container_of(job, struct transfers, staging.job);
    struct node *node = transfers->node;

    transfers->staging.stage = stage_discard(transfers->staging.stage);
    /* At once, before others take what it has given back. */
    ballast_take_back(node->directory.ballast, transfers->staging.ballast);
}

static void forget(struct staging *staging) {
    for (size_t i = 0; i < STREAM_WINDOW; i++)
        buffer_deinit(&staging->queue[i].chunk);
    snapshot_header_deinit(&staging->header);
    *staging = (struct staging){0};
}

static void discard_done(struct job *job) {
    struct transfers *transfers = container_of(job, struct transfers, staging.job);

    forget(&transfers->staging);
}

static void discard(struct node *node) {
    struct staging *staging = &node->transfers->staging;

    if (staging->complete)
        member_staged(node->member, NULL);
    staging->complete = false;
    staging->abandoned = true;
    if (staging->job_under_way)
        return; /* when the job is done */
    staging->job = (struct job){.run = run_discard, .done = discard_done};
    staging->job_under_way = true;
    node->host->submit(node->host, LANE_BACKGROUND, &staging->job);
}

void staging_install(void *data, const struct log_mark *mark) {
    struct node *node = data;
    struct staging *staging = &node->transfers->staging;

    check(staging->stage && staging->complete && !staging->job_under_way);
    install_start(node, mark, TAKE(staging->stage), staging->number);
    forget(staging);
}

/* ---- one chunk after the other ---- */

/* What the chunk says of itself has to agree with what the message says of it. */
static int check_last(struct staging *staging, const struct part *part) {
    struct stage_position position;

    stage_position(staging->stage, &position);
    if (position.complete == part->last)
        return 0;
    failure_set(&staging->failure, ERROR_INVALID_ARGUMENT,
                "The message and its chunk disagree on whether the state is complete.");
    return -EBADMSG;
}

static void put_chunk(const struct node *node, struct staging *staging) {
    const struct part *part = &staging->queue[(staging->staged + 1) % STREAM_WINDOW];
    const struct state_options options = {
        .directory = node->transfers->state_path,
        .file_size = node->limits.state_file_bytes,
    };

    staging->result = 0;
    if (!staging->stage)
        staging->result = stage_open(&staging->stage, &options, &staging->header);
    if (staging->result != 0)
        return;
    staging->result =
        stage_put_chunk(staging->stage, part->chunk.data, part->chunk.size, &staging->failure);
    if (staging->result == 0)
        staging->result = check_last(staging, part);
    if (staging->result == 0 && part->last)
        staging->result = stage_finish(staging->stage, &staging->failure);
}

/* The state of a member whose disk is full may have become small meanwhile, so that it finds room.
 */
static void run_put(struct job *job) {
    struct transfers *transfers = container_of(job, struct transfers, staging.job);
    struct node *node = transfers->node;

    if (!transfers->staging.stage)
        transfers->staging.ballast = ballast_size(node->directory.ballast);
    ballast_use_more(true);
    put_chunk(node, &transfers->staging);
    ballast_use_more(false);
}

static void take_complete(struct node *node) {
    struct staging *staging = &node->transfers->staging;
    const struct snapshot_header *header = &staging->header;
    struct log_mark mark = {
        .index = header->index,
        .term = header->term,
        .configuration_index = header->configuration_index,
        .configuration = header->configuration,
        .configuration_size = header->configuration_size,
    };

    staging->complete = true;
    member_staged(node->member, &mark);
}

static void put_failed(struct node *node) {
    struct staging *staging = &node->transfers->staging;
    struct journal_event event = JOURNAL_EVENT(MESSAGE_STATE_NOT_STAGED);

    node_event(&event, node, staging->header.index, NULL);
    if (staging->result == -ENOSPC) {
        snapshot_space_exhausted(node);
        postpone(node, staging->from, staging->number);
        journal_with(LOG_ERR, event.fields, "The disk %s: the incoming state can't be staged.",
                     space_explain(node));
        discard(node);
        return;
    }
    journal_with(LOG_WARNING, event.fields, "The incoming state can't be staged: %s",
                 staging->failure.message);
    send_ack(node, staging->from, staging->number, 1, false, true);
    discard(node);
}

static void put_done(struct job *job) {
    struct node *node = container_of(job, struct transfers, staging.job)->node;
    struct staging *staging = &node->transfers->staging;
    struct part *part = &staging->queue[(staging->staged + 1) % STREAM_WINDOW];

    staging->job_under_way = false;
    if (staging->abandoned) {
        discard(node);
        return;
    }
    if (staging->result != 0) {
        put_failed(node);
        return;
    }
    staging->staged++;
    staging->progress.bytes += part->chunk.size;
    if (part->last)
        take_complete(node);
    buffer_deinit(&part->chunk);
    acknowledge(node);
    progress_say(node, &staging->progress, "Receiving the state from", staging->header.index,
                 staging->from_name);
    staging_advance(node);
}

static void put_next(struct node *node) {
    struct staging *staging = &node->transfers->staging;

    if (staging->job_under_way || staging->staged == staging->received)
        return;
    staging->job = (struct job){.run = run_put, .done = put_done};
    staging->job_under_way = true;
    node->host->submit(node->host, LANE_BACKGROUND, &staging->job);
}

void staging_advance(struct node *node) {
    struct staging *staging = &node->transfers->staging;
    uint64_t now = node->host->now(node->host);

    if (staging->number == 0 || staging->abandoned)
        return;
    if ((staging->complete && !member_has_staged(node->member)) ||
        now - staging->last_heard > SILENCE_MS || node->stopping) {
        discard(node);
        return;
    }
    put_next(node);
}

/* ---- what arrives ---- */

/* A newcomer knows its leader only by the configuration that comes with the state. */
static void note_name(struct staging *staging) {
    const struct snapshot_header *header = &staging->header;
    struct configuration configuration;
    const char *reason;

    check(configuration_decode(header->configuration, header->configuration_size, &configuration,
                               &reason) == 0);
    snprintf(staging->from_name, sizeof staging->from_name, "%s",
             configuration_name_of(&configuration, staging->from));
}

static void begin(struct node *node, uint64_t from, const Raftkv__V1__SnapshotPart *part) {
    struct staging *staging = &node->transfers->staging;
    struct journal_event event = JOURNAL_EVENT(MESSAGE_STATE_RECEIVING);

    *staging = (struct staging){
        .number = part->stream,
        .from = from,
        .progress = progress_begin(node, part->total_bytes),
        .header =
            {
                .index = part->index,
                .term = part->term,
                .configuration_index = part->configuration_index,
                .configuration = xmemdup(part->configuration.data, part->configuration.len),
                .configuration_size = part->configuration.len,
            },
    };
    note_name(staging);
    node_event(&event, node, part->index, NULL);
    journal_with(LOG_NOTICE, event.fields, "The leader is sending the state at index %llu.",
                 (unsigned long long)part->index);
}

/* Whether a first part may begin a stream here. */
static bool may_begin(const struct node *node, uint64_t from,
                      const Raftkv__V1__SnapshotPart *part) {
    struct configuration ignored;
    struct member_view view;
    const char *reason;

    member_get_view(node->member, &view);
    return part->sequence == 1 && view.leader == from && part->index > view.applied_index &&
           part->term > 0 && part->term <= view.term && part->configuration_index > 0 &&
           part->configuration_index <= part->index &&
           configuration_decode(part->configuration.data, part->configuration.len, &ignored,
                                &reason) == 0;
}

static bool has_room(const struct staging *staging) {
    size_t bytes = 0;

    for (size_t i = 0; i < STREAM_WINDOW; i++)
        bytes += staging->queue[i].chunk.size;
    return bytes < STAGING_BYTES_MAX && staging->received - staging->staged < STREAM_WINDOW;
}

/* The chunk itself, not a copy: in a window of large ones that is what memory goes for. */
static void take_chunk(struct part *place, Raftkv__V1__SnapshotPart *part) {
    size_t size = part->chunk.len;

    place->chunk = (struct buffer){.data = TAKE(part->chunk.data), .size = size, .capacity = size};
    part->chunk.len = 0;
}

void staging_receive(struct node *node, uint64_t from, Raftkv__V1__SnapshotPart *part) {
    struct staging *staging = &node->transfers->staging;
    struct part *place = &staging->queue[part->sequence % STREAM_WINDOW];

    if (part->stream == 0 || node->stopping)
        return;
    if (node->storage->install.under_way) {
        /* It may wait for space. Others come later. */
        if (part->stream == node->storage->install.number)
            send_ack(node, from, part->stream, part->sequence, true, false);
        return;
    }
    if (part->stream != staging->number) {
        if (node->host->now(node->host) < node->storage->staging_not_before)
            return;
        if (!may_begin(node, from, part)) {
            send_ack(node, from, part->stream, 1, false, true);
            return;
        }
        if (staging->number != 0) {
            discard(node); /* the next attempt finds the place free */
            return;
        }
        if (!snapshot_space_admits(node, part->index, part->total_bytes)) {
            postpone(node, from, part->stream);
            return;
        }
        begin(node, from, part);
    }
    if (staging->abandoned || from != staging->from)
        return;
    staging->last_heard = node->host->now(node->host);
    if (part->sequence != staging->received + 1 || staging->all_received || !has_room(staging)) {
        acknowledge(node); /* it has arrived already, or one before it was lost */
        return;
    }
    take_chunk(place, part);
    place->sequence = part->sequence;
    place->last = part->last;
    staging->all_received = part->last;
    staging->received++;
    staging_advance(node);
}

/* ---- for the others ---- */

bool staging_is_active(const struct node *node) {
    return node->transfers->staging.number != 0;
}

uint64_t staging_deadline(const struct node *node) {
    return node->transfers->staging.number != 0 ? node->host->now(node->host) + POLL_MS
                                                : UINT64_MAX;
}

bool staging_busy(const struct node *node) {
    return node->transfers->staging.job_under_way;
}

void staging_deinit(struct node *node) {
    check(!node->transfers->staging.job_under_way);
    stage_discard(node->transfers->staging.stage);
    forget(&node->transfers->staging);
}
