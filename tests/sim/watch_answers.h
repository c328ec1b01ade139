/*
 * watch_answers: compares a watch's responses with the model. The watch must get each committed
 * change of its keys once, in the order of revisions, with no gap up to the revision that a
 * response reports.
 */
#pragma once

#include "machine.h"
#include "proto/unpack.h"

/* What a client knows of a watch. */
struct watched {
    Raftkv__V1__Request *request;
    uint64_t keys;
    bool under_way, begun; /* begun: the first response has arrived */
    /* The first revision whose events have not all arrived; 0: unknown until the first response. */
    uint64_t next;
    uint64_t came;        /* the keys of revision `next` whose events have arrived */
    bool no_leader;       /* as reported by the last response */
    unsigned misinformed; /* consecutive checks at which `no_leader` was wrong */
    uint64_t shown;       /* the highest revision that the node had reported at the watch's start */
};

void watch_answers_expect(struct watched *watched, Raftkv__V1__Request *request);
void watch_answers_check(struct watched *watched, const struct machine *machine,
                         const Raftkv__V1__WatchResponse *answer);
/* Checks the revision from which the node says that the watch can be resumed. */
void watch_answers_check_resume(struct watched *watched, const struct machine *machine,
                                uint64_t resume);
void watch_answers_check_error(struct watched *watched, const struct machine *machine,
                               const Raftkv__V1__Error *error);
/* Whether the watch has received all committed changes of its keys. */
bool watch_answers_complete(const struct watched *watched);
