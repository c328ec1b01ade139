/*
 * receipts: messages by which a node confirms to libraftkv that a large request is still arriving.
 *
 * A proxy acknowledges data long before it has passed it on. A request that checks whether the node
 * is alive would wait behind that data. Without receipts, a slow link would look like a hung node.
 *
 * A request asks for receipts by starting with an explicit `progress = false` (RECEIPT_MARK).
 * Protobuf encoders never write that field, so other clients get no receipts.
 * A receipt is a response with RECEIPT_ID and nothing else.
 */
#pragma once

#include <stdint.h>

#define RECEIPT_MARK "\x18\x00"
constexpr uint64_t RECEIPT_ID = UINT64_MAX;

enum {
    RECEIPT_MARK_SIZE = 2,
    RECEIPT_REQUEST_MIN = 4096, /* bytes; smaller requests ask for no receipts */
    RECEIPT_INTERVAL_MS = 250,  /* the minimum time between receipts on one connection */
};
