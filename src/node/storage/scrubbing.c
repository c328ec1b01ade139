#include "node/storage/scrubbing.h"

#include <errno.h>
#include <string.h>
#include <sys/param.h>

#include "metrics/statistics.h"
#include "node/peers/peers.h"
#include "node/storage/storage.h"

enum {
    BYTES_PER_SECOND = 8 * 1024 * 1024,
    STEP_BYTES_DEFAULT = 512 * 1024, /* limits how long a step can delay a sync of the log */
    /* The interval between checks for missing files. Each file adds a millisecond to it. */
    LOOK_MS = 1000,
    FAILED_READ_LOG_MS = 60 * 1000,
    RETRY_MIN_MS = 2000,
    RETRY_MAX_MS = 60 * 1000,
};

/* Schedules the next check of the damaged file. The pause grows, because an error that has lasted
 * long is less likely to pass. */
static void plan_retry(struct scrubbing *scrubbing, uint64_t now) {
    scrubbing->retry_at =
        now + MIN(RETRY_MIN_MS + (now - scrubbing->damaged_since) / 10, RETRY_MAX_MS);
}

static void update_alarm(struct node *node) {
    struct scrubbing *scrubbing = &node->storage->scrubbing;
    const struct scrub_status *status = &scrubbing->status;
    struct journal_event event = JOURNAL_EVENT(MESSAGE_FILE_DAMAGE_ENDED);
    bool was_raised = status->damaged_files > 0;
    _cleanup_free_ char *message = NULL;

    scrubbing->status = scrub_get_status(scrubbing->scrub);
    if (status->damaged_files == 1)
        message = xstrdup(status->damage);
    else if (status->damaged_files > 1)
        message = xasprintf("%s (%zu files are affected)", status->damage, status->damaged_files);
    service_set_alarm(node->service, ALARM_FILE_DAMAGED, message);
    member_set_impairment(node->member, IMPAIRMENT_STATE_DAMAGED, status->damaged_in_state > 0);
    member_set_impairment(node->member, IMPAIRMENT_LOG_DAMAGED,
                          status->damaged_files > status->damaged_in_state);
    node->changed |= was_raised != (message != NULL);
    if (!was_raised) {
        scrubbing->damaged_since = node_now(node);
        plan_retry(scrubbing, scrubbing->damaged_since);
    }
    if (!was_raised || message)
        return;
    state_forget_damage(node->state);
    journal_field(&event, "RAFTKV_PATH=%s", node->directory.path);
    journal_with(LOG_NOTICE, event.fields, "No damaged file is in use any more.");
}

void scrubbing_start(struct node *node, size_t step_bytes) {
    node->storage->scrubbing.scrub = scrub_open(&node->directory);
    node->storage->scrubbing.step_bytes = step_bytes ?: STEP_BYTES_DEFAULT;
    update_alarm(node);
}

void scrubbing_note_failed_read(void *data, int error) {
    struct node *node = data;
    struct scrubbing *scrubbing = &node->storage->scrubbing;
    struct journal_event event = JOURNAL_EVENT(MESSAGE_READ_FAILED);
    char message[256];

    if (error == -ENODATA || node_now(node) < scrubbing->quiet_until)
        return;
    scrubbing->quiet_until = node_now(node) + FAILED_READ_LOG_MS;
    scrubbing->step_at = node_now(node);
    state_last_message(node->state, message, sizeof message);
    journal_field(&event, "RAFTKV_PATH=%s", node->directory.state_path);
    journal_with(LOG_ERR, event.fields, "The state can't be read: %s.",
                 message[0] ? message : strerror(-error));
}

static void step_work(struct job *job) {
    struct node *node = container_of(job, struct storage, scrubbing.job)->node;
    struct scrubbing *scrubbing = &node->storage->scrubbing;

    /* Persist the log's end here, because this job runs about once a second and delays no flush. */
    if (scrubbing->options.looks)
        log_store_persist_end(node->log);
    scrubbing->options.log_end = log_store_durable_end(node->log);
    scrubbing->options.suspect = state_take_damaged_file(node->state);
    scrubbing->options.suspect_error = state_damage_cause(node->state);
    scrubbing->options.log_suspect = log_store_take_damaged_file(node->log);
    scrub_step(scrubbing->scrub, &scrubbing->options);
    scrubbing->lacks_incarnations =
        scrub_get_status(scrubbing->scrub).looks != scrubbing->status.looks &&
        incarnations_file_is_missing(node);
}

static void step_done(struct job *job) {
    struct node *node = container_of(job, struct storage, scrubbing.job)->node;
    struct scrubbing *scrubbing = &node->storage->scrubbing;
    uint64_t now = node->host->now(node->host), before = scrubbing->status.bytes, cost;

    scrubbing->under_way = false;
    update_alarm(node);
    if (scrubbing->lacks_incarnations)
        incarnations_save_again(node);
    if (scrubbing->options.looks)
        scrubbing->look_at = now + LOOK_MS + scrubbing->status.files;
    cost = MAX(scrubbing->status.bytes - before, STEP_BYTES_DEFAULT);
    scrubbing->step_at = now + howmany(cost * 1000, BYTES_PER_SECOND);
    if (!scrubbing->status.has_more)
        scrubbing->step_at = MAX(scrubbing->step_at, scrubbing->look_at);
}

uint64_t scrubbing_deadline(const struct node *node) {
    return node->storage->scrubbing.under_way || node->stopping ? UINT64_MAX
                                                                : node->storage->scrubbing.step_at;
}

void scrubbing_tick(struct node *node) {
    struct scrubbing *scrubbing = &node->storage->scrubbing;
    uint64_t now = node->host->now(node->host);

    if (now < scrubbing_deadline(node))
        return;
    scrubbing->under_way = true;
    scrubbing->options = (struct scrub_options){
        .interval = scrubbing->interval,
        .budget = scrubbing->step_bytes,
        .looks = now >= scrubbing->look_at,
        .retries = scrubbing->status.damaged_files > 0 && now >= scrubbing->retry_at,
    };
    if (scrubbing->options.retries)
        plan_retry(scrubbing, now);
    scrubbing->job = (struct job){.run = step_work, .done = step_done};
    node->host->submit(node->host, LANE_BACKGROUND, &scrubbing->job);
}

bool scrubbing_busy(const struct node *node) {
    return node->storage->scrubbing.under_way;
}

void scrubbing_deinit(struct node *node) {
    scrub_close(node->storage->scrubbing.scrub);
}

void scrubbing_add_statistics(const struct node *node, struct statistics *statistics) {
    const struct scrub_status *status = &node->storage->scrubbing.status;

    statistics_add(statistics, STATISTIC_SCRUB_PASSES, NULL, status->passes);
    statistics_add(statistics, STATISTIC_SCRUB_BYTES, NULL, status->bytes);
    statistics_add(statistics, STATISTIC_SCRUB_TIME, NULL, status->finished_at);
    statistics_add(statistics, STATISTIC_SCRUB_DAMAGED, NULL, status->damaged_files);
}
