/* write: what goes to disk, in order: one write under way, one gathering. */
#include <string.h>
#include <sys/param.h>

#include "raft/member_internal.h"

void batch_add(struct batch *batch, const struct log_entry *entry, struct blob *blob) {
    if (batch->count == batch->capacity) {
        batch->capacity = batch->capacity ? batch->capacity * 2 : 64;
        batch->entries = xrealloc(batch->entries, batch->capacity * sizeof *batch->entries);
        batch->blobs = xrealloc(batch->blobs, batch->capacity * sizeof *batch->blobs);
    }
    batch->entries[batch->count] = *entry;
    batch->blobs[batch->count] = blob_ref(blob);
    batch->count++;
}

static void batch_truncate(struct batch *batch, size_t count) {
    while (batch->count > count)
        blob_unref(batch->blobs[--batch->count]);
}

void batch_clear(struct batch *batch) {
    batch_truncate(batch, 0);
}

void batch_deinit(struct batch *batch) {
    batch_clear(batch);
    free(batch->entries);
    free(batch->blobs);
    *batch = (struct batch){0};
}

bool write_vote_durable(const struct member *member) {
    return member->write.done >= member->write.vote_number;
}

void write_vote(struct member *member) {
    member->write.gathering.set_vote = true;
    member->write.vote_number = member->write.started + 1;
}

void member_probe_disk(struct member *member) {
    if (member->raft.current_term > 0)
        member->write.gathering.set_vote = true;
}

/* Cuts the log, and what is on its way to disk, off at index. */
static void truncate_log(struct member *member, uint64_t index) {
    struct pending_write *gathering = &member->write.gathering;

    check(index > member->applied_index);
    entries_truncate(&member->entries, index);
    lineage_truncate(&member->divergence.own, index);
    if (member->durable_index >= index)
        member->durable_index = index - 1;
    if (member->write.in_flight && member->write.writing.valid_last >= index)
        member->write.writing.valid_last = index - 1;
    if (gathering->first_index && gathering->first_index + gathering->batch.count > index) {
        if (gathering->first_index >= index) {
            batch_clear(&gathering->batch);
            gathering->first_index = 0;
        } else {
            batch_truncate(&gathering->batch, index - gathering->first_index);
        }
    }
}

void write_entries(struct member *member, uint64_t first_index, struct raft_entry *entries,
                   unsigned count) {
    struct pending_write *gathering = &member->write.gathering;
    struct blob *blob = NULL;
    void *memory = NULL;

    check(first_index >= member->entries.first_index);
    check(first_index <= member->entries.last_index + 1);
    if (first_index <= member->entries.last_index)
        truncate_log(member, first_index);
    if (!gathering->first_index)
        gathering->first_index = first_index;
    check(gathering->first_index + gathering->batch.count == first_index);

    for (unsigned i = 0; i < count; i++) {
        struct log_entry entry = {
            .term = entries[i].term,
            .type = (uint8_t)entries[i].type,
            .data = entries[i].buf.base,
            .size = entries[i].buf.len,
        };

        check(entries[i].batch);
        if (entries[i].batch == memory) {
            blob_ref(blob);
        } else {
            memory = entries[i].batch;
            blob = blob_new(memory);
        }
        divergence_add_entry(member, &entry);
        entries_append(&member->entries, &entry, blob);
        batch_add(&gathering->batch, &entry, blob);
    }
    gathering->valid_last = member->entries.last_index;
}

void write_forget_entries(struct member *member) {
    batch_clear(&member->write.gathering.batch);
    member->write.gathering.first_index = 0;
    member->write.writing.valid_last = 0;
    member->durable_index = 0;
}

void write_start(struct member *member) {
    struct pending_write *writing = &member->write.writing;
    struct member_write write;

    if (member->write.in_flight || member->failed)
        return;
    if (!member->write.gathering.set_vote && !member->write.gathering.first_index)
        return;

    /* The empty batch of the last write becomes the next one to gather in. */
    check(writing->batch.count == 0);
    *writing = (struct pending_write){.batch = writing->batch};
    struct pending_write empty = *writing;
    *writing = member->write.gathering;
    member->write.gathering = empty;
    writing->valid_last = member->entries.last_index;
    writing->number = ++member->write.started;
    member->write.in_flight = true;
    member->write.started_at = member_now(member);

    write = (struct member_write){
        .set_vote = writing->set_vote,
        .term = member->raft.current_term,
        .vote = member->raft.voted_for,
        .first_index = writing->first_index,
        .entries = writing->batch.entries,
        .count = writing->batch.count,
    };
    member->effects->persist(member->effects->data, &write);
}

/*
 * Hazard L12: libraft must hear only of entries that it still has and has not been told of. A write
 * whose end was cut off meanwhile counts up to where it is still true.
 */
static void report_entries(struct member *member) {
    struct pending_write *writing = &member->write.writing;
    uint64_t last = writing->valid_last;
    struct raft_event event = {
        .time = member_now(member),
        .type = RAFT_PERSISTED_ENTRIES,
    };

    if (!writing->first_index || last < writing->first_index)
        return;
    if (last > member->durable_index)
        member->durable_index = last;
    if (last <= libraft_last_stored(&member->raft) || last > member->entries.last_index)
        return;
    check(member->raft.state == RAFT_LEADER || member->raft.state == RAFT_FOLLOWER);
    event.persisted_entries.index = last;
    member_step(member, &event);
}

/* Hazard L38: the messages of the election leave only now, and the other disks may be as slow. */
static void allow_for_slow_votes(struct member *member) {
    uint64_t timeout = member->election_timeout;
    uint64_t took = member_now(member) - member->write.started_at;

    if (took > timeout / 2)
        member_delay_election(member, MIN(took, 5 * timeout) + timeout +
                                          member->host->random(member->host) % timeout);
}

void member_persisted(struct member *member) {
    check(member->write.in_flight);
    member->write.in_flight = false;
    member->write.done = member->write.writing.number;
    if (member->failed)
        return;
    withdrawal_note_write(member, member_now(member) - member->write.started_at);
    if (member->write.done == member->write.vote_number)
        allow_for_slow_votes(member);
    send_release(member);
    report_entries(member);
    batch_clear(&member->write.writing.batch);
    apply_advance(member);
    entries_evict(&member->entries, member->applied_index, member->durable_index);
    member_flush(member);
}
