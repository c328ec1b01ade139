/*
 * requests: what clients ask for, drawn at random over the whole key-value model. Conditions
 * compare with what had been answered, so about half of them hold.
 */
#pragma once

#include "model.h"

struct requests_options {
    unsigned keys; /* that requests for a single key name */
    size_t value_max;
};

/* Requests are the caller's to free. Their id is the number of the operation; `answered` is the
 * highest revision that any client knows. */
Raftkv__V1__Request *requests_draw(const struct requests_options *options, uint64_t number,
                                   uint64_t answered);
Raftkv__V1__Request *requests_put(uint64_t number, unsigned key, size_t size);
Raftkv__V1__Request *requests_delete(uint64_t number, unsigned key);
Raftkv__V1__Request *requests_get(uint64_t number, unsigned key);
Raftkv__V1__Request *requests_list(uint64_t answered);
/* The next page of a list, as large as the last one. */
Raftkv__V1__Request *requests_next_page(uint64_t number, const Raftkv__V1__ListRequest *list,
                                        const Raftkv__V1__ListResponse *page);

/* ---- leases, and locks made of them: keys that no other request writes ---- */

enum { LOCK_COUNT = 4, LOCK_FIRST = MODEL_KEYS_MAX - LOCK_COUNT, KEYS_BESIDE_LOCKS = 48 };

Raftkv__V1__Request *requests_grant_lease(uint64_t ttl_ms, uint64_t lease);
Raftkv__V1__Request *requests_renew_lease(uint64_t lease);
Raftkv__V1__Request *requests_revoke_lease(uint64_t lease);
/* Puts the key of the lock, unless somebody has. */
Raftkv__V1__Request *requests_lock(uint64_t number, unsigned lock, uint64_t lease);
/* Deletes it, unless another one than that of the token is there. */
Raftkv__V1__Request *requests_unlock(uint64_t number, unsigned lock, uint64_t token);
/* All that the write puts is deleted when the lease ends. */
void requests_add_lease(Raftkv__V1__Request *write, uint64_t lease);

/* Some of the keys, from now on. */
Raftkv__V1__Request *requests_watch(const struct requests_options *options);
/* As a node gets it: through the bytes. */
Raftkv__V1__Request *requests_copy(const Raftkv__V1__Request *request);
void requests_free(Raftkv__V1__Request *request);

/* Whether it may take effect: then it is in the log once, or not at all. */
bool requests_writes(const Raftkv__V1__Request *request);
/* For the record of events. */
const char *requests_describe(const Raftkv__V1__Request *request);
