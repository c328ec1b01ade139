/*
 * answers: holds each answer against the model, by its revision: what a write found, what it left,
 * and what a read shows. When it had to come is not looked at here (clients.c).
 */
#pragma once

#include "history.h"
#include "proto/unpack.h"

/* `page`: of a list, the keys that may be in it; *ret_rest: those of the next page. */
struct answer answers_check(const Raftkv__V1__Request *request, bool writes, uint64_t page,
                            const Raftkv__V1__Response *response, uint64_t *ret_rest);
/* The keys that the first page of a list may show. */
uint64_t answers_first_page(const Raftkv__V1__ListRequest *list);
/* NOT_FOUND says so of this revision. */
struct answer answers_check_missing(const Raftkv__V1__Request *request, uint64_t revision);
/* COMPARE_FAILED does not say when the condition did not hold: at this revision or a later one. */
void answers_check_condition(const Raftkv__V1__Request *request, uint64_t since);
/* The request was refused for a compacted or future revision, which must be in this span. */
void answers_check_unreadable(const Raftkv__V1__Request *request, uint64_t first, uint64_t last);
/* A write of a session that was answered has come again: it gets the same answer, or an error that
 * says nothing of it. `before` is a copy of the first one. */
Raftkv__V1__Response *answers_copy(const Raftkv__V1__Response *response);
void answers_check_again(const Raftkv__V1__Request *request, const Raftkv__V1__Response *before,
                         const Raftkv__V1__Response *response);
