/*
 * receipts: how a node shows libraftkv that a large request is still arriving.
 *
 * A proxy acknowledges data long before it has passed it on, and any question waits behind that
 * data. Without receipts, a slow link would look like a hung node.
 *
 * A request asks for them by starting with an explicit `progress = false`. Encoders never write
 * that, and decoders ignore it, so other clients get no receipts and older nodes send none. A
 * receipt is a response with RECEIPT_ID and nothing else.
 */
#pragma once

#include <stdint.h>

#define RECEIPT_MARK "\x18\x00"
#define RECEIPT_ID UINT64_MAX

enum {
    RECEIPT_MARK_SIZE = 2,
    RECEIPT_REQUEST_MIN = 4096, /* bytes; smaller requests do not ask */
    RECEIPT_INTERVAL_MS = 250,  /* at least, on one connection */
};
