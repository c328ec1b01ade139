/* storage: carries out a member's effects: writes and loads on the log lane, applies on the state
 * lane. */
#include <errno.h>
#include <sys/param.h>

#include "kv/mvcc/events.h"
#include "node/peers/peers.h"
#include "node/storage/storage.h"
#include "store/state/view.h"

enum { RETRY_MS = 500 }; /* what found no space is tried again so often */
/* A larger batch means a busy node, which is faster with two threads. */
enum { ATTEMPT_ENTRIES_MAX = 8, ATTEMPT_BYTES_MAX = 32 * 1024 };

/* ---- writes ---- */

static int write_log(struct node *node) {
    struct storage *storage = node->storage;
    const struct member_write *write = &storage->write;
    int result = admission_write_cluster(node);

    if (result < 0)
        return result;
    /* After a failure for want of space everything stays in the log's buffer and must not be put
     * again. */
    if (!storage->write_put) {
        if (write->set_vote)
            result = log_store_set_vote(node->log, write->term, write->vote);
        if ((result == 0 || result == -ENOSPC) && write->count > 0)
            result = log_store_append(node->log, write->first_index, write->entries, write->count);
        storage->write_put = result == 0 || result == -ENOSPC;
    }
    log_store_set_committed(node->log, storage->write_committed);
    if (storage->write_put)
        result = log_store_flush(node->log);
    return result;
}

static void run_write(struct job *job) {
    struct storage *storage = container_of(job, struct storage, persist_job);
    struct node *node = storage->node;
    uint64_t begun = node->host->microseconds(node->host);

    storage->write_result = write_log(node);
    if (storage->write_look.wanted || storage->write_result == -ENOSPC)
        storage->write_look = space_look(node);
    storage->write_microseconds = node->host->microseconds(node->host) - begun;
}

static void write_done(struct job *job) {
    struct storage *storage = container_of(job, struct storage, persist_job);
    struct node *node = storage->node;
    uint64_t took = node->host->microseconds(node->host) - storage->write_submitted_at;

    if (storage->write_result == -ENOSPC) {
        space_seen(node, storage->write_look);
        if (retry_later(&storage->write_retry, node->host->now(node->host) + RETRY_MS))
            journal(LOG_ERR, "The disk of the log %s; waiting to write entries.",
                    space_explain(node));
        space_update(node);
        return;
    }
    if (storage->write_result < 0) {
        node_fatal(node, "The log can't be written", storage->write_result);
        return;
    }
    if (retry_end(&storage->write_retry)) {
        journal(LOG_NOTICE, "The disk of the log has space again.");
        space_update(node);
    }
    space_seen(node, storage->write_look);
    histogram_add(&storage->measure.write_latency, storage->write_microseconds);
    member_time_write(node->member, storage->write_microseconds,
                      took - MIN(storage->write_microseconds, took));
    member_persisted(node->member);
}

void storage_persist(void *data, const struct member_write *write) {
    struct node *node = data;
    struct storage *storage = node->storage;

    storage->write = *write;
    storage->write_submitted_at = node->host->microseconds(node->host);
    storage->write_committed = saved_commit_take(node);
    storage->write_look.wanted = space_wants_look(node);
    storage->write_put = storage->write_overtaken = false;
    node->host->submit(node->host, LANE_LOG, &storage->persist_job);
}

/* ---- applying ---- */

static void apply_part(struct storage *storage) {
    struct node *node = storage->node;

    kv_retain_from(node->state, storage->apply_pin);
    storage->apply_result = kv_apply_some(
        node->state, storage->apply_first + storage->apply_done,
        storage->apply_entries + storage->apply_done, storage->apply_count - storage->apply_done,
        storage->apply_weight_max, storage->apply_awaited,
        storage->apply_results[storage->apply_turn].items + storage->apply_done,
        &storage->apply_part, storage->apply_wants_changes ? &storage->apply_changes : NULL);
    storage->apply_backlog = state_get_backlog(node->state);
}

static void run_apply(struct job *job) {
    struct storage *storage = container_of(job, struct storage, apply_job);

    if (storage->apply_result == -EAGAIN)
        apply_part(storage);
    storage->apply_history = history_look(storage->node);
    if (storage->apply_look.wanted)
        storage->apply_look = space_look(storage->node);
}

/* A failed attempt has applied either nothing or the whole part. */
static bool attempt_apply(struct job *job) {
    struct storage *storage = container_of(job, struct storage, apply_job);
    unsigned wanted = storage->apply_changes.wanted;

    state_begin_attempt(storage->node->state);
    run_apply(job);
    if (storage->apply_result == -EAGAIN) {
        kv_changes_deinit(&storage->apply_changes);
        storage->apply_changes.wanted = wanted;
    }
    return state_end_attempt(storage->node->state);
}

static bool is_worth_attempting(const struct storage *storage) {
    size_t bytes = 0;

    if (storage->apply_look.wanted || storage->apply_count > ATTEMPT_ENTRIES_MAX)
        return false;
    for (size_t i = 0; i < storage->apply_count; i++)
        bytes += storage->apply_entries[i].size;
    return bytes <= ATTEMPT_BYTES_MAX;
}

static void tell_changes(struct node *node) {
    struct storage *storage = node->storage;
    struct service_batch batch = {
        .first_index = storage->apply_first + storage->apply_done,
        .entries = storage->apply_entries + storage->apply_done,
        .results = storage->apply_results[storage->apply_turn].items + storage->apply_done,
        .count = storage->apply_part,
        .changes = storage->apply_wants_changes ? &storage->apply_changes : NULL,
    };

    for (size_t i = 0; i < batch.count && !storage->merge.has_changes; i++)
        storage->merge.has_changes = batch.results[i].changed;
    history_applied(node, &batch, storage->apply_history);
    data_quota_applied(node, &batch);
    service_applied(node->service, &batch);
    kv_changes_deinit(&storage->apply_changes);
}

/* The member may have the next batch applied before it returns. */
static void hand_on_results(struct node *node) {
    struct storage *storage = node->storage;
    struct kv_result *results = storage->apply_results[storage->apply_turn].items;
    size_t count = storage->apply_count;

    member_applied(node->member, results, sizeof *results);
    for (size_t i = 0; i < count; i++)
        kv_result_deinit(&results[i]);
}

void storage_note_flush(struct node *node, int result) {
    if (result == -ENOSPC) {
        if (retry_later(&node->storage->merge.retry, node->host->now(node->host) + RETRY_MS))
            journal(LOG_ERR, "The disk of the state %s; waiting to apply entries.",
                    space_explain(node));
        space_update(node);
    } else if (retry_end(&node->storage->merge.retry)) {
        journal(LOG_NOTICE, "The disk of the state has space again.");
        space_update(node);
    }
}

/* A node that catches up may have gigabytes of results in one batch, and no caller for them. */
static void drop_unwanted_results(struct node *node) {
    struct storage *storage = node->storage;

    if (member_awaits_results(node->member, storage->apply_first + storage->apply_done - 1))
        return;
    for (size_t i = storage->apply_done - storage->apply_part; i < storage->apply_done; i++)
        kv_result_deinit(&storage->apply_results[storage->apply_turn].items[i]);
}

static void submit_apply(struct node *node);

static void apply_done(struct job *job) {
    struct storage *storage = container_of(job, struct storage, apply_job);
    struct node *node = storage->node;

    if (storage->apply_result == -EPROTONOSUPPORT) {
        node->host->fatal(node->host, "An entry of the log cannot be applied. " NEWER_ADVICE);
        return;
    }
    if (storage->apply_result != 0) {
        node_state_fatal(node, "The state can't be written",
                         storage->apply_result < 0 ? storage->apply_result : -EIO);
        return;
    }
    merge_note_applied(node, &storage->apply_backlog);
    space_seen(node, storage->apply_look);
    tell_changes(node);
    storage->apply_done += storage->apply_part;
    if (storage->apply_done < storage->apply_count) {
        drop_unwanted_results(node);
        submit_apply(node);
        return;
    }
    compaction_count(node, storage->apply_entries, storage->apply_count);
    hand_on_results(node);
    compaction_start_if_due(node);
}

static void submit_apply(struct node *node) {
    struct storage *storage = node->storage;

    storage->apply_held = merge_holds_applies(node);
    if (storage->apply_held)
        return;
    storage->apply_look.wanted = space_wants_look(node);
    storage->apply_weight_max = space_for_table(node) / 4;
    storage->apply_awaited =
        member_awaits_results(node->member, storage->apply_first + storage->apply_count - 1);
    kv_changes_deinit(&storage->apply_changes);
    storage->apply_wants_changes =
        node->service && service_wants_changes(node->service, &storage->apply_changes.wanted);
    storage->apply_pin = node->service ? service_take_oldest_pin(node->service) : 0;
    storage->apply_result = -EAGAIN;
    storage->apply_job.attempt = is_worth_attempting(storage) ? attempt_apply : NULL;
    node->host->submit(node->host, LANE_STATE, &storage->apply_job);
}

void storage_resume_apply(struct node *node) {
    if (node->storage->apply_held)
        submit_apply(node);
}

void storage_apply(void *data, uint64_t first_index, const struct log_entry *entries,
                   size_t count) {
    struct node *node = data;
    struct storage *storage = node->storage;
    struct apply_results *results;

    storage->apply_turn = !storage->apply_turn;
    results = &storage->apply_results[storage->apply_turn];
    if (count > results->capacity) {
        results->capacity = count;
        results->items = xrealloc(results->items, count * sizeof *results->items);
    }
    storage->apply_first = first_index;
    storage->apply_entries = entries;
    storage->apply_count = count;
    storage->apply_done = 0;
    submit_apply(node);
}

/* ---- loads ---- */

struct load {
    struct job job;
    struct node *node;
    uint64_t first_index, cookie;
    size_t count, max_bytes;
    struct log_entry *entries;
    size_t loaded;
    int result;
};

static void run_load(struct job *job) {
    struct load *load = container_of(job, struct load, job);

    load->result = log_store_read(load->node->log, load->first_index, load->count, load->max_bytes,
                                  &load->entries, &load->loaded);
}

static void load_done(struct job *job) {
    struct load *load = container_of(job, struct load, job);
    struct node *node = load->node;

    if (load->result == 0 || load->result == -ENOENT)
        member_loaded(node->member, load->cookie, load->first_index, load->entries,
                      load->result == 0 ? load->loaded : 0);
    else if (load->result != -EIO ||
             !member_load_failed(node->member, load->cookie, load->first_index))
        node_fatal(node, "The log can't be read", load->result);
    free(load->entries);
    free(load);
}

void storage_load(void *data, uint64_t first_index, size_t count, size_t max_bytes,
                  uint64_t cookie) {
    struct node *node = data;
    struct load *load = xcalloc(1, sizeof *load);

    *load = (struct load){
        .job = {.run = run_load, .done = load_done},
        .node = node,
        .first_index = first_index,
        .cookie = cookie,
        .count = count,
        .max_bytes = max_bytes,
    };
    node->host->submit(node->host, LANE_LOG, &load->job);
}

/* ---- all of them ---- */

void storage_init(struct node *node) {
    node->storage->persist_job = (struct job){.run = run_write, .done = write_done};
    node->storage->apply_job = (struct job){.run = run_apply, .done = apply_done};
}

void storage_tick(struct node *node) {
    struct storage *storage = node->storage;
    uint64_t now = node->host->now(node->host);

    if (retry_begin(&storage->write_retry, now)) {
        if (storage->write_overtaken)
            storage->write.count = 0;
        node->host->submit(node->host, LANE_LOG, &storage->persist_job);
    }
}

uint64_t storage_deadline(const struct node *node) {
    return retry_deadline(&node->storage->write_retry);
}

bool storage_waits(const struct node *node) {
    struct storage *storage = node->storage;

    return retry_waits(&storage->write_retry) || retry_waits(&storage->install.retry) ||
           storage->apply_held || storage->compaction.awaits_merge;
}

void storage_overtake(struct node *node) {
    node->storage->write_overtaken = true;
}

void storage_deinit(struct node *node) {
    struct storage *storage = node->storage;

    /* Of a batch of which a part still waits for space. */
    for (size_t i = 0; storage->apply_done < storage->apply_count && i < storage->apply_done; i++)
        kv_result_deinit(&storage->apply_results[storage->apply_turn].items[i]);
    for (size_t i = 0; i < 2; i++)
        free(TAKE(storage->apply_results[i].items));
    kv_changes_deinit(&storage->apply_changes);
}
