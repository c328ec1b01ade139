/*
 * gzip (RFC 1952), for compressed gRPC requests. The data must be a single gzip member.
 *
 * The trailer gives the uncompressed size, so the server checks its size limits before it
 * decompresses a request.
 */
#pragma once

#include "base/memory.h"

/* The size that the data claims to inflate to; 0 if it is too short to tell. */
size_t gzip_inflated_size(struct bytes data);
/* Inflates the data into `to`, which has gzip_inflated_size() bytes. Returns false if the data is
 * damaged, or has another size. */
bool gzip_inflate(struct bytes data, uint8_t *to);
