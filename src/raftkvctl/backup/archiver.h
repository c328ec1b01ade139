/*
 * archiver: fetches a cluster's changes and stores them in an archive, one step at a time. The
 * command in archive.c runs the steps, and reports their results.
 */
#pragma once

#include "backup/archive/authority.h"
#include "backup/archive/skew.h"
#include "backup/archive/write.h"
#include "raftkvctl/backup/archive_upkeep.h"

enum { IDLE_PAUSE_MS = 500 };

struct archiver {
    const struct arguments *arguments;
    struct route route; /* a copy, with endpoints and a password of its own */
    struct transport *transport;
    struct archive archive;
    struct upkeep upkeep;

    struct archive_writer *writer; /* NULL: the next response starts a new span */
    Raftkv__V1__ChangePosition received, stored;
    bool more;          /* the last response has left out changes */
    unsigned pause_ms;  /* before the next request */
    uint64_t store_due; /* when to store the received changes, on the clock of transport_now() */

    /* `clock_time` is the cluster's current time as last reported, or 0 if no response has reported
     * it yet. `clock_read_at` is the transport_now() at which that response was requested. */
    uint64_t clock_time, clock_read_at;
    struct archive_skew skew; /* the clock difference that was last recorded in the archive */
    uint64_t compare_due;
    struct archive_authority authority; /* as last recorded in the archive */

    int error; /* the result of the last archiver_step(); 0: success */
    uint64_t failing_since, log_again_at;
};

/* Replaces the transport by a new one for the archiver's route. */
void archiver_reconnect(struct archiver *archiver);
/* Resumes archiving at the end of the newest span, unless a gap has ended that span. If a damaged
 * file is found, the span is shortened first. */
void archiver_resume(struct archiver *archiver);
/* Fetches one page of changes. `deadline` is a time of transport_now(). */
[[nodiscard]] int archiver_poll(struct archiver *archiver, uint64_t deadline,
                                struct failure *failure);
/* Stores the fetched changes, unless they end within a revision. `writer` must not be NULL. */
[[nodiscard]] int archiver_store(struct archiver *archiver, struct failure *failure);
/* Fetches one page, and stores the fetched changes if that is due. */
[[nodiscard]] int archiver_step(struct archiver *archiver, struct failure *failure);
