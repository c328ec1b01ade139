/*
 * install: the switch to a staged state, when raft says so: first the state, by one atomic rename,
 * then the log, which is emptied behind it. A crash between the two is completed at the next start,
 * because the state says that it was installed.
 */
#include <errno.h>
#include <string.h>

#include "node/peers/peers.h"
#include "node/storage/storage.h"
#include "store/fs/ballast.h"

enum { RETRY_MS = 1000 };

static void run_reset(struct job *job) {
    struct storage *storage = container_of(job, struct storage, install.job);
    struct node *node = storage->node;

    ballast_use_more(true);
    /* After a failure for want of space it is in the log's buffer and must not be put again. */
    if (!storage->install.reset_put) {
        storage->install.result = log_store_reset(node->log, storage->install.mark);
        storage->install.reset_put =
            storage->install.result == 0 || storage->install.result == -ENOSPC;
    }
    if (storage->install.reset_put)
        storage->install.result = log_store_flush(node->log);
    if (storage->install.result == 0 && storage->install.drops_log) {
        int r = log_store_drop(node->log, storage->install.mark->index + 1, NULL);

        storage->install.result = r == -ENOSPC ? 0 : r;
    }
    ballast_use_more(false);
}

static void wait_for_space(struct node *node) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_STATE_WAITS_FOR_SPACE);

    node_event(&event, node, node->storage->install.mark->index, NULL);
    if (retry_later(&node->storage->install.retry, node->host->now(node->host) + RETRY_MS))
        journal_with(LOG_ERR, event.fields, "The disk %s; waiting to install the state.",
                     space_explain(node));
    space_update(node);
}

static void run_remove(struct job *job) {
    /* The next compaction reports an error. */
    (void)log_store_remove_dropped(container_of(job, struct storage, log_removal)->node->log);
}

static void remove_done(struct job *job) {
    *job = (struct job){0};
}

static void run_discard(struct job *job) {
    struct storage *storage = container_of(job, struct storage, install.job);

    storage->install.stage = stage_discard(storage->install.stage);
}

static void discard_done(struct job *job) {
    struct storage *storage = container_of(job, struct storage, install.job);

    /* End the installation first, because it holds up flushes, and the removal may be slow. */
    storage->install = (struct install){0};
    if (storage->node->stopping)
        return;
    storage->log_removal = (struct job){.run = run_remove, .done = remove_done};
    storage->node->host->submit(storage->node->host, LANE_BACKGROUND, &storage->log_removal);
}

static void reset_done(struct job *job) {
    struct node *node = container_of(job, struct storage, install.job)->node;
    struct install *install = &node->storage->install;
    struct journal_event event = JOURNAL_EVENT(MESSAGE_STATE_INSTALLED);

    if (install->result == -ENOSPC) {
        wait_for_space(node);
        return;
    }
    if (install->result < 0) {
        node_fatal(node, "Cannot reset the log after installing the state", install->result);
        return;
    }
    node_event(&event, node, install->mark->index, NULL);
    journal_with(LOG_NOTICE, event.fields, "The state at index %llu is installed.",
                 (unsigned long long)install->mark->index);
    compaction_begin(node, install->mark->index, 0, 0);
    history_start(node);
    service_state_replaced(node->service, install->mark->index, TAKE(install->access));
    install->mark = NULL;
    retry_end(&install->retry);
    space_update(node);
    member_installed(node->member);
    install->job = (struct job){.run = run_discard, .done = discard_done};
    node->host->submit(node->host, LANE_BACKGROUND, &install->job);
}

static void submit_reset(struct node *node) {
    node->storage->install.drops_log = node->storage->space.alarm;
    node->storage->install.job = (struct job){.run = run_reset, .done = reset_done};
    node->host->submit(node->host, LANE_LOG, &node->storage->install.job);
}

static void run_switch(struct job *job) {
    struct storage *storage = container_of(job, struct storage, install.job);
    struct node *node = storage->node;

    ballast_use_more(true);
    storage->install.result =
        state_switch(node->state, storage->install.stage, &storage->install.failure);
    ballast_use_more(false);
    /* It was just opened: whatever fails now is damage. */
    if (storage->install.result == 0 && kv_get_access(node->state, &storage->install.access) != 0)
        storage->install.result =
            failure_set(&storage->install.failure, ERROR_INTERNAL,
                        "The users and roles of the new state can't be read.");
    if (storage->install.result == 0 && history_load(node) != 0)
        storage->install.result = failure_set(&storage->install.failure, ERROR_INTERNAL,
                                              "Cannot read the history of the new state.");
}

static void switch_done(struct job *job) {
    struct storage *storage = container_of(job, struct storage, install.job);
    struct node *node = storage->node;

    if (storage->install.result == -ENOSPC) {
        wait_for_space(node);
        return;
    }
    if (storage->install.result != 0) {
        node->host->fatal(node->host, storage->install.failure.message);
        return;
    }
    retry_end(&storage->install.retry);
    storage->install.switched = true;
    space_update(node);
    submit_reset(node);
}

static void submit_switch(struct node *node) {
    node->storage->install.job = (struct job){.run = run_switch, .done = switch_done};
    node->host->submit(node->host, LANE_STATE, &node->storage->install.job);
}

/* A node that was given the state as its first word from a cluster is its member before it has the
 * state. */
static void run_identity(struct job *job) {
    struct node *node = container_of(job, struct storage, install.job)->node;

    ballast_use_more(true);
    node->storage->install.result = admission_write_cluster(node);
    ballast_use_more(false);
}

static void identity_done(struct job *job) {
    struct storage *storage = container_of(job, struct storage, install.job);
    struct node *node = storage->node;

    if (storage->install.result == -ENOSPC) {
        wait_for_space(node);
        return;
    }
    if (storage->install.result < 0) {
        node_fatal(node, "Cannot write the cluster id", storage->install.result);
        return;
    }
    retry_end(&storage->install.retry);
    storage->install.identified = true;
    space_update(node);
    submit_switch(node);
}

static void submit_identity(struct node *node) {
    node->storage->install.job = (struct job){.run = run_identity, .done = identity_done};
    node->host->submit(node->host, LANE_LOG, &node->storage->install.job);
}

void install_start(struct node *node, const struct log_mark *mark, struct stage *stage,
                   uint64_t number) {
    check(!node->storage->install.under_way);
    node->storage->install =
        (struct install){.under_way = true, .mark = mark, .stage = stage, .number = number};
    storage_overtake(node);
    submit_identity(node);
}

void install_advance(struct node *node) {
    if (!retry_begin(&node->storage->install.retry, node->host->now(node->host)))
        return;
    if (node->storage->install.switched)
        submit_reset(node);
    else if (node->storage->install.identified)
        submit_switch(node);
    else
        submit_identity(node);
}

uint64_t install_deadline(const struct node *node) {
    return retry_deadline(&node->storage->install.retry);
}

bool install_busy(const struct node *node) {
    return node->storage->install.under_way || node->storage->log_removal.run;
}

void install_deinit(struct node *node) {
    stage_discard(node->storage->install.stage);
    kv_access_unref(node->storage->install.access);
}
