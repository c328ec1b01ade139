/* storage: carries out a member's effects: writes and loads on the log lane, applies on the state
 * lane. */
#include <errno.h>

#include "base/defect.h"
#include "kv/events.h"
#include "node/node_internal.h"

enum { RETRY_MS = 500 }; /* what found no space is tried again so often */

/* ---- writes ---- */

static int write_log(struct node *node) {
    const struct member_write *write = &node->write;
    int result = doors_write_cluster(node);

    if (result < 0)
        return result;
    /* After a failure for want of space everything stays in the log's buffer and must not be put
     * again. */
    if (!node->write_put) {
        if (write->set_vote)
            result = log_store_set_vote(node->log, write->term, write->vote);
        if (DEFECT(LOST_TRUNCATE) && write->first_index <= log_store_last_index(node->log))
            return 0;
        if ((result == 0 || result == -ENOSPC) && write->count > 0)
            result = log_store_append(node->log, write->first_index, write->entries, write->count);
        node->write_put = result == 0 || result == -ENOSPC;
    }
    if (node->write_put && !DEFECT(ACKNOWLEDGE_BEFORE_FLUSH))
        result = log_store_flush(node->log);
    return result;
}

static void run_write(struct job *job) {
    struct node *node = container_of(job, struct node, persist_job);
    uint64_t begun = node->host->microseconds(node->host);

    node->write_result = write_log(node);
    if (node->write_look.wanted || node->write_result == -ENOSPC)
        node->write_look = space_look(node);
    node->write_microseconds = node->host->microseconds(node->host) - begun;
}

static void write_done(struct job *job) {
    struct node *node = container_of(job, struct node, persist_job);

    if (node->write_result == -ENOSPC) {
        space_seen(node, node->write_look);
        if (retry_later(&node->write_retry, node->host->now(node->host) + RETRY_MS))
            journal(LOG_ERR, "The disk of the log %s; waiting to write entries.",
                    space_explain(node));
        space_update(node);
        return;
    }
    if (node->write_result < 0) {
        node_fatal(node, "The log can't be written", node->write_result);
        return;
    }
    if (retry_end(&node->write_retry)) {
        journal(LOG_NOTICE, "The disk of the log has space again.");
        space_update(node);
    }
    space_seen(node, node->write_look);
    histogram_add(&node->measure.write_latency, node->write_microseconds);
    member_persisted(node->member);
}

void storage_persist(void *data, const struct member_write *write) {
    struct node *node = data;

    node->write = *write;
    node->write_look.wanted = space_wants_look(node);
    node->write_put = node->write_overtaken = false;
    node->host->submit(node->host, LANE_LOG, &node->persist_job);
}

/* ---- applying ---- */

static void run_apply(struct job *job) {
    struct node *node = container_of(job, struct node, apply_job);

    kv_pin_events(node->state, node->apply_pin);
    node->apply_result = kv_apply_some(
        node->state, node->apply_first + node->apply_done, node->apply_entries + node->apply_done,
        node->apply_count - node->apply_done, node->apply_weight_max,
        node->apply_results[node->apply_turn].items + node->apply_done, &node->apply_part,
        node->apply_wants_changes ? &node->apply_changes : NULL);
    node->apply_backlog = state_get_backlog(node->state);
    node->apply_history = history_look(node);
    if (node->apply_look.wanted)
        node->apply_look = space_look(node);
}

static void tell_changes(struct node *node) {
    struct service_batch batch = {
        .first_index = node->apply_first + node->apply_done,
        .entries = node->apply_entries + node->apply_done,
        .results = node->apply_results[node->apply_turn].items + node->apply_done,
        .count = node->apply_part,
        .changes = node->apply_wants_changes ? &node->apply_changes : NULL,
    };

    history_applied(node, &batch, node->apply_history);
    service_applied(node->service, &batch);
    kv_changes_deinit(&node->apply_changes);
}

/* The member may have the next batch applied before it returns. */
static void hand_on_results(struct node *node) {
    struct kv_result *results = node->apply_results[node->apply_turn].items;
    size_t count = node->apply_count;

    member_applied(node->member, results, sizeof *results);
    for (size_t i = 0; i < count; i++)
        kv_result_deinit(&results[i]);
}

void storage_note_flush(struct node *node, int result) {
    if (result == -ENOSPC) {
        if (retry_later(&node->merge.retry, node->host->now(node->host) + RETRY_MS))
            journal(LOG_ERR, "The disk of the state %s; waiting to apply entries.",
                    space_explain(node));
        space_update(node);
    } else if (retry_end(&node->merge.retry)) {
        journal(LOG_NOTICE, "The disk of the state has space again.");
        space_update(node);
    }
}

/* A node that catches up may have gigabytes of results in one batch, and no caller for them. */
static void drop_unwanted_results(struct node *node) {
    if (member_awaits_results(node->member, node->apply_first + node->apply_done - 1))
        return;
    for (size_t i = node->apply_done - node->apply_part; i < node->apply_done; i++)
        kv_result_deinit(&node->apply_results[node->apply_turn].items[i]);
}

static void submit_apply(struct node *node);

static void apply_done(struct job *job) {
    struct node *node = container_of(job, struct node, apply_job);

    if (node->apply_result != 0) {
        node_state_fatal(node, "The state can't be written",
                         node->apply_result < 0 ? node->apply_result : -EIO);
        return;
    }
    merge_note_applied(node, &node->apply_backlog);
    space_seen(node, node->apply_look);
    tell_changes(node);
    node->apply_done += node->apply_part;
    if (node->apply_done < node->apply_count) {
        drop_unwanted_results(node);
        submit_apply(node);
        return;
    }
    compaction_count(node, node->apply_entries, node->apply_count);
    hand_on_results(node);
    compaction_start_if_due(node);
}

static void submit_apply(struct node *node) {
    node->apply_held = merge_holds_applies(node);
    if (node->apply_held)
        return;
    node->apply_look.wanted = space_wants_look(node);
    node->apply_weight_max = space_for_table(node) / 4;
    kv_changes_deinit(&node->apply_changes);
    node->apply_wants_changes =
        node->service && service_wants_changes(node->service, &node->apply_changes.wanted);
    node->apply_pin = node->service ? service_pin_events(node->service) : 0;
    node->host->submit(node->host, LANE_STATE, &node->apply_job);
}

void storage_resume_apply(struct node *node) {
    if (node->apply_held)
        submit_apply(node);
}

void storage_apply(void *data, uint64_t first_index, const struct log_entry *entries,
                   size_t count) {
    struct node *node = data;
    struct apply_results *results;

    node->apply_turn = !node->apply_turn;
    results = &node->apply_results[node->apply_turn];
    if (count > results->capacity) {
        results->capacity = count;
        results->items = xrealloc(results->items, count * sizeof *results->items);
    }
    node->apply_first = first_index;
    node->apply_entries = entries;
    node->apply_count = count;
    node->apply_done = 0;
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

    if (load->result < 0 && load->result != -ENOENT)
        node_fatal(node, "The log can't be read", load->result);
    else
        member_loaded(node->member, load->cookie, load->first_index, load->entries,
                      load->result == 0 ? load->loaded : 0);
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
    node->persist_job = (struct job){.run = run_write, .done = write_done};
    node->apply_job = (struct job){.run = run_apply, .done = apply_done};
}

void storage_tick(struct node *node) {
    uint64_t now = node->host->now(node->host);

    if (retry_begin(&node->write_retry, now)) {
        if (node->write_overtaken)
            node->write.count = 0;
        node->host->submit(node->host, LANE_LOG, &node->persist_job);
    }
}

uint64_t storage_deadline(const struct node *node) {
    return retry_deadline(&node->write_retry);
}

void storage_overtake(struct node *node) {
    node->write_overtaken = true;
}

void storage_deinit(struct node *node) {
    /* Of a batch of which a part still waits for space. */
    for (size_t i = 0; node->apply_done < node->apply_count && i < node->apply_done; i++)
        kv_result_deinit(&node->apply_results[node->apply_turn].items[i]);
    for (size_t i = 0; i < 2; i++)
        free(TAKE(node->apply_results[i].items));
    kv_changes_deinit(&node->apply_changes);
}
