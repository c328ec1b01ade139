/*
 * apply: hands committed entries to the state machine, one batch at a time. Only what is durable
 * here is applied (hazard L5): libraft's commit index can run ahead of the own disk.
 */
#include "base/without_const.h"
#include "raft/member_internal.h"

static uint64_t apply_limit(const struct member *member) {
    if (member->withdrawal.own.impairments & IMPAIRMENTS_WITHOUT_STATE)
        return 0;
    return member->commit_index < member->durable_index ? member->commit_index
                                                        : member->durable_index;
}

static void start_batch(struct member *member) {
    struct batch *batch = &member->apply.batch;

    member->apply.in_flight = true;
    member->effects->apply(member->effects->data, member->apply.first, batch->entries,
                           batch->count);
}

void apply_advance(struct member *member) {
    struct batch *batch = &member->apply.batch;
    uint64_t first = member->applied_index + 1, limit = apply_limit(member);
    size_t bytes = 0;

    if (member->apply.in_flight || member->apply.loading || member->snapshot.installing ||
        member->failed || first > limit)
        return;
    member->apply.first = first;
    if (!entries_find(&member->entries, first)) {
        uint64_t count = limit - first + 1;

        if (first >= member->entries.cached_first)
            count = 1;
        else if (limit >= member->entries.cached_first)
            count = member->entries.cached_first - first;
        if (count > APPLY_ENTRIES_MAX)
            count = APPLY_ENTRIES_MAX;
        member->apply.loading = true;
        member->effects->load(member->effects->data, first, count, APPLY_BYTES_MAX, APPLY_COOKIE);
        return;
    }
    check(batch->count == 0);
    for (uint64_t i = first; i <= limit && batch->count < APPLY_ENTRIES_MAX; i++) {
        const struct cached_entry *cached = entries_find(&member->entries, i);

        bytes += cached->entry.size;
        if (batch->count > 0 && bytes > APPLY_BYTES_MAX)
            break;
        batch_add(batch, &cached->entry, cached->blob);
    }
    start_batch(member);
}

void apply_loaded(struct member *member, uint64_t first_index, const struct log_entry *entries,
                  size_t count) {
    check(member->apply.loading && first_index == member->apply.first);
    member->apply.loading = false;
    if (member->failed || member->snapshot.installing)
        return;
    if (count == 0) {
        member_fatal(member, "Entry %llu is committed but can't be read from the log.",
                     (unsigned long long)first_index);
        return;
    }
    for (size_t i = 0; i < count; i++) {
        struct log_entry entry = entries[i];
        struct blob *blob;

        check(entry.term == entries_term(&member->entries, first_index + i));
        entry.data = xmemdup(entries[i].data, entries[i].size);
        blob = blob_new(without_const(entry.data));
        batch_add(&member->apply.batch, &entry, blob);
        blob_unref(blob);
    }
    start_batch(member);
}

/* Records an applied CHANGE and tells libraft. */
static void apply_configuration(struct member *member, uint64_t index,
                                const struct log_entry *entry) {
    const char *reason = NULL;
    struct raft_event event = {
        .time = member_now(member),
        .type = RAFT_CONFIGURATION,
    };
    struct configuration configuration, before = member->committed;

    if (configuration_decode(entry->data, entry->size, &configuration, &reason) < 0) {
        member_fatal(member, "The configuration in entry %llu is damaged: %s.",
                     (unsigned long long)index, reason);
        return;
    }
    configuration.index = index;
    member->committed = configuration;
    membership_note_configuration(member, &configuration);
    event.configuration.index = index;
    configuration_to_raft(&configuration, &event.configuration.conf);
    removing_notify(member, &before);
    if (member_step(member, &event))
        membership_applied(member, index);
}

/* Up to where entries are applied here, and on a leader also stored by all others. */
static uint64_t settled_index(const struct member *member) {
    uint64_t index = member->applied_index;

    for (size_t i = 0; member_is_leader(member) && i < member->send.sender_count; i++) {
        raft_index match;

        if (raft_match_index(&member->raft, member->send.senders[i].id, &match) == 0 &&
            match < index)
            index = match;
    }
    return index;
}

void member_applied(struct member *member, const void *results, size_t result_size) {
    const struct batch batch = member->apply.batch;
    uint64_t first = member->apply.first;

    check(member->apply.in_flight && batch.count > 0);
    if (member->failed)
        return;
    member->applied_index = first + batch.count - 1;
    member->applied_term = batch.entries[batch.count - 1].term;
    divergence_save(member, member->applied_index);
    readable_advance(member);
    if (member_is_leader(member) && member->applied_term == member->raft.current_term)
        member->serving = true;

    propose_applied(member, first, batch.entries, batch.count, results, result_size);
    for (size_t i = 0; i < batch.count && !member->failed; i++)
        if (batch.entries[i].type == ENTRY_CHANGE)
            apply_configuration(member, first + i, &batch.entries[i]);
    entries_evict(&member->entries, member->applied_index, member->durable_index);
    entries_release(&member->entries, settled_index(member));
    batch_clear(&member->apply.batch);
    member->apply.in_flight = false;
    apply_advance(member);
    membership_advance(member);
    member_changed(member);
}
