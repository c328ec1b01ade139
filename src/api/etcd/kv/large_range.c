/*
 * gRPC puts a message's length before it, so the range is listed twice at the same revision:
 *
 * 1. Without the values but with their sizes, to compute the length. JSON skips this pass.
 * 2. With the values. Each page is sent as a piece of the message, and the next one is read when
 *    the client can accept it.
 */
#include "api/etcd/kv/large_range.h"
#include "proto/encode.h"

struct transfer {
    struct etcd_large_range range;
    Etcd__ResponseHeader header; /* fixed, because its size is part of the length */
    bool measuring;
    uint64_t size;
    uint64_t items; /* so far in this pass */
    struct buffer continuation;
};

static void read_page(struct etcd_call *call);

static bool is_last(const struct transfer *transfer, const Raftkv__V1__ListResponse *page) {
    return page->continuation.len == 0 || transfer->items + page->n_items >= transfer->range.limit;
}

static ProtobufCMessage *make_piece(struct arena *arena, struct transfer *transfer,
                                    const Raftkv__V1__ListResponse *page) {
    Etcd__ResponseHeader *header = transfer->continuation.size == 0 ? &transfer->header : NULL;
    Etcd__KeyValue **kvs = etcd_items(arena, page->items, page->n_items);
    Etcd__RangeResponse *range;

    /* Measuring a message looks only at the lengths of its values. */
    for (size_t i = 0; transfer->measuring && i < page->n_items; i++)
        kvs[i]->value.len = page->items[i]->value_size;
    if (transfer->range.is_delete) {
        Etcd__DeleteRangeResponse *deleted = ETCD_NEW(arena, delete_range_response);

        deleted->header = header;
        deleted->deleted = header ? (int64_t)transfer->range.count : 0;
        deleted->n_prev_kvs = page->n_items;
        deleted->prev_kvs = kvs;
        return &deleted->base;
    }
    range = ETCD_NEW(arena, range_response);
    range->header = header;
    range->n_kvs = page->n_items;
    range->kvs = kvs;
    if (is_last(transfer, page)) {
        range->more = page->continuation.len > 0;
        range->count = (int64_t)transfer->range.count;
    }
    return &range->base;
}

static void take_page(struct etcd_call *call, const Raftkv__V1__ListResponse *page) {
    ARENA_ON_STACK(arena, 1024);
    struct transfer *transfer = call->data;
    const ProtobufCMessage *piece = make_piece(&arena, transfer, page);
    bool last = is_last(transfer, page);

    if (!transfer->measuring && transfer->continuation.size == 0)
        rpc_begin_pieces(call->rpc, transfer->size);
    if (transfer->measuring)
        transfer->size += encoded_size(piece);
    else
        rpc_send_piece(call->rpc, piece, last);
    transfer->items += page->n_items;
    transfer->continuation.size = 0;
    if (transfer->size > INT32_MAX) {
        etcd_fail(
            call, RPC_RESOURCE_EXHAUSTED,
            "The response exceeds 2 GiB, the most that a protobuf message holds. Set a limit.");
    } else if (!last) {
        buffer_append(&transfer->continuation, page->continuation.data, page->continuation.len);
        read_page(call);
    } else if (transfer->measuring) {
        transfer->measuring = false;
        transfer->items = 0;
        read_page(call);
    } else {
        etcd_finish(call);
    }
}

static void on_page(struct etcd_call *call, const Raftkv__V1__Response *response) {
    const struct transfer *transfer = call->data;

    if (etcd_error_is(response, ERROR_COMPACTED) && transfer->range.was_latest)
        etcd_fail(call, RPC_UNAVAILABLE,
                  "The history was compacted while the range was being sent. Try again.");
    else if (response->error)
        etcd_fail_native(call, response->error);
    else
        take_page(call, response->list);
}

static void read_page(struct etcd_call *call) {
    const struct transfer *transfer = call->data;
    Raftkv__V1__ListRequest list = *transfer->range.list;
    bool rescans = list.sort != RAFTKV__V1__SORT_TARGET__SORT_TARGET_KEY;

    call->writable = rpc_has_capacity(call->rpc) ? NULL : read_page;
    if (call->writable)
        return;
    list.stale = true; /* a past revision is the same on every node */
    list.with_total = false;
    list.limit = (uint32_t)MIN(transfer->range.limit - transfer->items, LIST_ITEMS_MAX);
    list.max_bytes = rescans ? LIST_BYTES_MAX : LIST_BYTES_DEFAULT;
    list.continuation = bytes_field(transfer->continuation.data, transfer->continuation.size);
    if (transfer->measuring && !list.keys_only)
        list.keys_only = list.with_sizes = true;
    etcd_try(call, NATIVE(LIST, list, &list, .timeout_ms = ETCD_LONG_TIMEOUT_MS), on_page);
}

static void release(struct etcd_call *call) {
    struct transfer *transfer = call->data;

    buffer_deinit(&transfer->continuation);
}

void etcd_send_large_range(struct etcd_call *call, const struct etcd_large_range *range) {
    struct transfer *transfer = etcd_alloc(call, sizeof *transfer);

    transfer->range = *range;
    transfer->header = *etcd_header(call, range->header_revision);
    transfer->measuring = !rpc_is_json(call->rpc);
    call->data = transfer;
    call->release = release;
    call->reads_held = true;
    etcd_hold_revision(call, range->list->revision);
    read_page(call);
}
