/* Validates what all requests have in common, and the parts that several features share. */
#pragma once

#include "base/error.h"
#include "service/core/feature.h"

/*
 * Returns 0, or a positive code and the failure to answer with: ERROR_UNSUPPORTED for a request
 * without a handler (NULL), ERROR_TOO_LARGE for a key or value above its limit,
 * ERROR_INVALID_ARGUMENT for everything else.
 */
int validate_request(const struct request_handler *handler, const Raftkv__V1__Request *request,
                     struct failure *failure);

int validate_key(const ProtobufCBinaryData *key, struct failure *failure);
int validate_range(const struct kv_range *range, struct failure *failure);
int validate_key_range(const Raftkv__V1__KeyRange *said, struct failure *failure);
int validate_ttl(uint64_t ttl_ms, struct failure *failure);
int validate_member_name(const char *name, struct failure *failure);
int validate_peer_address(const char *peer_address, struct failure *failure);

enum { EXCERPT_MAX = 64 };

/* The start of a text from outside, fit to be shown in a message. */
struct excerpt {
    char text[EXCERPT_MAX + 4];
};

struct excerpt excerpt_of(const char *text);
