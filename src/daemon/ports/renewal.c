#include "daemon/ports/renewal.h"

#include <limits.h>
#include <sys/param.h>
#include <time.h>

#include "base/check.h"
#include "base/journal.h"

enum { MARGIN_MS = 20 }; /* an extra wait, because time() lags behind the precise clock */

static void advance(uv_timer_t *timer);

/* Logs a failure, at growing intervals. Returns the seconds until the next attempt, which are the
 * current interval, but at most `limit`. */
static unsigned back_off(struct backoff *backoff, struct renewal *renewal, unsigned limit,
                         const char *action, const struct failure *failure) {
    unsigned interval = renewal_retry_seconds(backoff->failures), seconds = MIN(interval, limit);
    uint64_t now = uv_now(renewal->timer.loop);

    if (now < backoff->until)
        return seconds;
    backoff->failures++;
    backoff->until = now + (uint64_t)interval * 1000;
    journal_with(LOG_ERR, (const char *const[]){MESSAGE_CERTIFICATE_NOT_RENEWED, NULL},
                 "Cannot %s, trying again in %u s: %s", action, seconds, failure->message);
    return seconds;
}

/* ---- saving ---- */

static void run_save(struct job *job) {
    struct renewal *renewal = container_of(job, struct renewal, job);

    renewal->result =
        tls_renewed_write(renewal->options->data_directory, &renewal->text, &renewal->failure);
}

static void finish_save(struct job *job) {
    struct renewal *renewal = container_of(job, struct renewal, job);
    struct certificates *certificates = renewal->certificates;

    renewal->job_runs = false;
    if (renewal->result != 0) {
        back_off(&renewal->saving, renewal, UINT_MAX,
                 "save the renewed certificate, which is in use", &renewal->failure);
    } else {
        renewal->saving = (struct backoff){0};
        if (bytes_compare(buffer_bytes(&renewal->text), buffer_bytes(&certificates->renewed)) == 0)
            certificates->unsaved = false;
        journal_with(LOG_INFO, (const char *const[]){MESSAGE_CERTIFICATE_RENEWED, NULL},
                     "Renewed the node's certificate, and saved it in %s/tls.crt.",
                     renewal->options->data_directory);
    }
    if (renewal->host)
        advance(&renewal->timer);
}

/* Starts a job that saves the renewed certificate, if it is not saved yet. Returns the milliseconds
 * until a failed save may be retried, or UINT64_MAX if no timer is needed. */
static uint64_t save_if_needed(struct renewal *renewal) {
    const struct certificates *certificates = renewal->certificates;
    uint64_t now = uv_now(renewal->timer.loop);

    if (!certificates->unsaved || renewal->job_runs)
        return UINT64_MAX;
    if (now < renewal->saving.until)
        return renewal->saving.until - now;
    buffer_set(&renewal->text, buffer_bytes(&certificates->renewed));
    renewal->job = (struct job){.run = run_save, .done = finish_save};
    renewal->job_runs = true;
    renewal->host->submit(renewal->host, LANE_BACKGROUND, &renewal->job);
    return UINT64_MAX;
}

/* ---- the timer ---- */

static bool renews(const struct renewal *renewal) {
    return renewal->certificates->sides[SIDE_NODE] && renewal->options->signing_directory[0];
}

/* Renews the certificate if that is due, and returns the date of the next attempt. A failed attempt
 * is repeated soon, because its cause may be the clock. Renewing never waits for the file to be
 * saved, so a full or hanging disk cannot make the certificate expire. */
static int64_t renew_if_due(struct renewal *renewal, int64_t now) {
    int64_t due = tls_renewal_due(renewal->certificates->sides[SIDE_NODE], now);
    struct failure failure;

    if (due > now)
        return due;
    if (certificates_renew(renewal->certificates, &failure) != 0)
        return now + back_off(&renewal->signing, renewal, WALL_CLOCK_LOOK_S,
                              "renew the node's certificate", &failure);
    renewal->signing = (struct backoff){0};
    return now + 1;
}

static void advance(uv_timer_t *timer) {
    struct renewal *renewal = timer->data;
    int64_t now = time(NULL), next = renews(renewal) ? renew_if_due(renewal, now) : INT64_MAX;
    uint64_t save_in = save_if_needed(renewal), wait;
    uint64_t fraction = renewal->host->wall_clock(renewal->host) % 1000;

    certificates_review(renewal->certificates);
    wait = wall_clock_wait(MIN(next, renewal->certificates->checked.until), now) * UINT64_C(1000);
    /* Wake up when that second begins. */
    wait -= MIN(wait, fraction);
    check(uv_timer_start(timer, advance, MIN(wait + MARGIN_MS, save_in), 0) == 0);
}

/* ---- start and end ---- */

void renewal_init(struct renewal *renewal, uv_loop_t *loop, struct certificates *certificates,
                  const struct options *options) {
    *renewal = (struct renewal){.certificates = certificates, .options = options};
    check(uv_timer_init(loop, &renewal->timer) == 0);
    renewal->timer.data = renewal;
}

void renewal_start(struct renewal *renewal, struct host *host) {
    struct certificates *certificates = renewal->certificates;

    if (!certificates->sides[SIDE_NODE] && !certificates->sides[SIDE_ETCD])
        return;
    if (certificates->signer)
        certificates->signer->lifetime_ms = renewal->options->certificate_lifetime;
    renewal->host = host;
    renewal->signing = renewal->saving = (struct backoff){0};
    advance(&renewal->timer);
}

void renewal_stop(struct renewal *renewal) {
    renewal->host = NULL;
    uv_timer_stop(&renewal->timer);
}

void renewal_close(struct renewal *renewal) {
    buffer_deinit(&renewal->text);
    uv_close((uv_handle_t *)&renewal->timer, NULL);
}
