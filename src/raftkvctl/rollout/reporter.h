/*
 * Publishes a pull's report as a key in the cluster. The report says which version the machine has.
 * The key is written only when the report changes. Only reporter_flush() blocks.
 *
 * A report has no timestamp, so an idle pull only renews its lease.
 */
#pragma once

#include "raftkvctl/rollout/record.h"

/* A zeroed reporter writes no report. */
struct reporter {
    struct rollout_report report; /* the caller changes it; reporter_advance() sends it */
    const char *prefix;
    uint32_t ttl_ms;
    char *running_key, *last_key;

    struct raftkv_client *client;
    struct raftkv_session *session; /* NULL: none yet */
    uint64_t session_count;         /* how many sessions have been started */
    struct raftkv_pending *call;
    /* The encoded report that was last sent to the cluster, or NULL. Its write may still be in
     * flight. */
    char *sent;
    uint64_t retry_at; /* the end of the pause after a failure, on the clock of loop_now() */
    uint64_t retry_ms;
    bool has_ended_predecessor;
    char *obstacle; /* why the cluster refuses the report; NULL if it is accepted */
};

/* Sets up the report for a pull of `prefix` into `directory`. `prefix` must outlive the reporter.
 * The machine counts as absent once the cluster has not heard from it for `ttl_ms`. */
void reporter_init(struct reporter *reporter, const char *prefix, const char *directory,
                   uint32_t ttl_ms);
/* Ends the reporter's session, and makes the reporter use `client` from now on. Call it before the
 * previous client is freed. */
void reporter_set_client(struct reporter *reporter, struct raftkv_client *client);
/* Sends the next request that is needed to publish the report, if any. Call it after
 * raftkv_client_process(), and after each change of the report. Returns the time by which it must
 * be called again, on the clock of loop_now(). */
uint64_t reporter_advance(struct reporter *reporter);
/* Sends a changed report, and waits until the write has succeeded, failed or timed out. */
void reporter_flush(struct reporter *reporter);
void reporter_deinit(struct reporter *reporter);
