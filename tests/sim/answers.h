/*
 * answers: compares each response with the model at the response's revision: what a write found,
 * what it left, and what a read returned. clients.c checks whether that revision is recent enough.
 */
#pragma once

#include "history.h"
#include "proto/unpack.h"

/* Checks a successful response. For a list, `page` is the set of keys that this page may contain,
 * and *ret_rest gets the set for the next page. */
struct answer answers_check(const Raftkv__V1__Request *request, bool writes, uint64_t page,
                            const Raftkv__V1__Response *response, uint64_t *ret_rest);
/* The keys that the first page of a list may show. */
uint64_t answers_first_page(const Raftkv__V1__ListRequest *list);
/* Checks a get that failed with NOT_FOUND: the key must be missing at `revision`. */
struct answer answers_check_missing(const Raftkv__V1__Request *request, uint64_t revision);
/* Checks a request that failed with COMPARE_FAILED. The error names no revision, so the condition
 * must be false at `since` or at some later revision. */
void answers_check_condition(const Raftkv__V1__Request *request, uint64_t since);
/* Checks a request that was refused for a compacted or future revision. The request must read a
 * revision from `first` to `last`. */
void answers_check_unreadable(const Raftkv__V1__Request *request, uint64_t first, uint64_t last);
/* These two functions check a session's write that is sent again after it was answered.
 * answers_copy() saves the first response, which is later passed as `before`. The second response
 * must be equal to it, or be an error that does not concern the write's outcome. */
Raftkv__V1__Response *answers_copy(const Raftkv__V1__Response *response);
void answers_check_again(const Raftkv__V1__Request *request, const Raftkv__V1__Response *before,
                         const Raftkv__V1__Response *response);
