/*
 * requests: random client requests, which cover the whole key-value model. Conditions compare with
 * values that earlier responses have shown, so about half of them hold.
 */
#pragma once

#include "model.h"

struct requests_options {
    unsigned keys; /* the number of keys that requests choose from */
    size_t value_max;
};

/* The caller frees each request with requests_free(). `number` identifies the operation, and
 * becomes the request's id. `answered` is the highest revision that any client has seen. */
Raftkv__V1__Request *requests_draw(const struct requests_options *options, uint64_t number,
                                   uint64_t answered);
Raftkv__V1__Request *requests_put(uint64_t number, unsigned key, size_t size);
Raftkv__V1__Request *requests_delete(uint64_t number, unsigned key);
Raftkv__V1__Request *requests_get(uint64_t number, unsigned key);
Raftkv__V1__Request *requests_list(uint64_t answered);
/* The request for the page after `page`, with the same limits as `list`. */
Raftkv__V1__Request *requests_next_page(uint64_t number, const Raftkv__V1__ListRequest *list,
                                        const Raftkv__V1__ListResponse *page);

/* ---- leases and locks; a lock is a key with a lease, which no other request writes ---- */

enum { LOCK_COUNT = 4, LOCK_FIRST = MODEL_KEYS_MAX - LOCK_COUNT, KEYS_BESIDE_LOCKS = 48 };

Raftkv__V1__Request *requests_grant_lease(uint64_t ttl_ms, uint64_t lease);
Raftkv__V1__Request *requests_renew_lease(uint64_t lease);
Raftkv__V1__Request *requests_revoke_lease(uint64_t lease);
/* A request that puts the lock's key, only if the key does not exist. */
Raftkv__V1__Request *requests_lock(uint64_t number, unsigned lock, uint64_t lease);
/* A request that deletes the lock's key, only if the key's create revision is `token`. */
Raftkv__V1__Request *requests_unlock(uint64_t number, unsigned lock, uint64_t token);
/* Attaches the lease to the keys that the write puts. */
void requests_add_lease(Raftkv__V1__Request *write, uint64_t lease);

/* A request that watches some random keys, from the current revision on. */
Raftkv__V1__Request *requests_watch(const struct requests_options *options);
/* Copies a request by encoding and decoding it, as a node would receive it. */
Raftkv__V1__Request *requests_copy(const Raftkv__V1__Request *request);
void requests_free(Raftkv__V1__Request *request);

/* Whether the request may change keys. Such a request is in the log at most once. */
bool requests_writes(const Raftkv__V1__Request *request);
/* Describes the request for the trace of events. The text is valid until the next call. */
const char *requests_describe(const Raftkv__V1__Request *request);
