/*
 * watch_answers: holds what a watch is sent against the model: each committed change of its keys,
 * once, in the order of the revisions, and none left out up to each revision that it was told.
 */
#pragma once

#include "machine.h"
#include "proto/unpack.h"

/* What a client knows of a watch. */
struct watched {
    Raftkv__V1__Request *request;
    uint64_t keys;
    bool under_way, begun; /* begun: it had its first answer */
    /* The first revision of which not everything has come; 0: nobody knows before it begins. */
    uint64_t next;
    uint64_t came;        /* those keys of that revision that have */
    bool no_leader;       /* as of its last answer */
    unsigned misinformed; /* checks in a row at which that was wrong */
    uint64_t shown;       /* the node had shown this revision before */
};

void watch_answers_expect(struct watched *watched, Raftkv__V1__Request *request);
void watch_answers_check(struct watched *watched, const struct machine *machine,
                         const Raftkv__V1__WatchResponse *answer);
/* The watch has ended, and can go on from `resume`; 0: it has to begin anew. */
void watch_answers_check_resume(struct watched *watched, const struct machine *machine,
                                uint64_t resume);
void watch_answers_check_error(struct watched *watched, const struct machine *machine,
                               const Raftkv__V1__Error *error);
/* Whether all that was committed has come. */
bool watch_answers_complete(const struct watched *watched);
