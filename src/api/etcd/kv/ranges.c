/* Each page of a streamed list becomes a piece of the message. gRPC sends the message's length
 * first, so that length is computed from the measured extent of the list. */
#include "api/etcd/kv/ranges.h"

#include "api/etcd/kv/requests.h"
#include "api/etcd/kv/responses.h"
#include "proto/encode.h"

struct transfer {
    uint64_t deleted_at; /* the revision of a DeleteRange; 0 for a Range */
    uint64_t count;
    bool has_begun;
};

/* Converts a page to a piece of the response. For a Range, the fields `more` and `count` go into
 * the last piece, so that they follow the items in JSON too. */
static ProtobufCMessage *make_piece(struct arena *arena, struct etcd_call *call,
                                    const Raftkv__V1__ListResponse *page, bool is_last) {
    const struct transfer *transfer = call->data;
    uint64_t revision = transfer->deleted_at ?: MAX(page->revision, page->current_revision);
    Etcd__ResponseHeader *header = transfer->has_begun ? NULL : etcd_header(call, revision);
    Etcd__DeleteRangeResponse *deleted;

    if (transfer->deleted_at == 0) {
        Etcd__RangeResponse *range = etcd_list_response(arena, page);

        range->header = header;
        range->more &= is_last;
        range->count = is_last ? (int64_t)transfer->count : 0;
        return &range->base;
    }
    deleted = ETCD_NEW(arena, delete_range_response);
    deleted->header = header;
    deleted->deleted = header ? (int64_t)transfer->count : 0;
    deleted->n_prev_kvs = page->n_items;
    deleted->prev_kvs = etcd_items(arena, page->items, page->n_items);
    return &deleted->base;
}

static uint64_t message_size(struct etcd_call *call, const Raftkv__V1__ListResponse *first,
                             const struct kv_extent *extent) {
    ARENA_ON_STACK(arena, 256);
    Raftkv__V1__ListResponse without_items = *first;

    without_items.n_items = 0;
    return encoded_size(make_piece(&arena, call, &without_items, true)) + etcd_extent_size(extent);
}

static bool on_page(struct etcd_call *call, const Raftkv__V1__ListResponse *page,
                    const struct kv_extent *extent) {
    ARENA_ON_STACK(arena, 1024);
    struct transfer *transfer = call->data;

    if (extent) {
        transfer->count = page->total;
        if (!etcd_begin_pieces(call, message_size(call, page, extent)))
            return false;
    }
    rpc_send_piece(call->rpc, make_piece(&arena, call, page, false), false);
    transfer->has_begun = true;
    return rpc_has_capacity(call->rpc);
}

static void on_last_page(struct etcd_call *call, const Raftkv__V1__Response *response) {
    ARENA_ON_STACK(arena, 1024);
    struct transfer *transfer = call->data;

    if (transfer->has_begun) {
        rpc_send_piece(call->rpc, make_piece(&arena, call, response->list, true), true);
        etcd_finish(call);
        return;
    }
    transfer->count = response->list->total;
    etcd_reply(call, make_piece(&arena, call, response->list, true));
}

static void send_list(struct etcd_call *call, Raftkv__V1__ListRequest *list, uint64_t limit,
                      uint64_t deleted_at) {
    const struct etcd_list_stream stream = {
        .limit = limit,
        .item_size = rpc_is_json(call->rpc) ? NULL : etcd_item_size,
        .page = on_page,
    };
    struct transfer *transfer = etcd_alloc(call, sizeof *transfer);

    transfer->deleted_at = deleted_at;
    call->data = transfer;
    etcd_list(call, list, list->count_only ? NULL : &stream, on_last_page);
}

void etcd_send_range(struct etcd_call *call, Raftkv__V1__ListRequest *list) {
    if (list->count_only)
        list->limit = 1; /* only the total is used, and computing it may need no scan */
    send_list(call, list, etcd_range_limit(call->request), 0);
}

void etcd_send_deleted(struct etcd_call *call, uint64_t revision) {
    ARENA_ON_STACK(arena, 512);

    send_list(call, etcd_native_deleted(&arena, call->request, revision), UINT64_MAX, revision);
}

void etcd_count_deleted(struct etcd_call *call, const Etcd__DeleteRangeRequest *request,
                        uint64_t revision, etcd_done done) {
    ARENA_ON_STACK(arena, 512);
    Raftkv__V1__ListRequest *list = etcd_native_deleted(&arena, request, revision);

    list->count_only = true;
    etcd_list(call, list, NULL, done);
}

/* ---- RangeStream: each page is a message of its own ---- */

/* The limit on the keys and values in a page. It is well below the 4 MiB that gRPC libraries accept
 * by default. */
enum { PAGE_BYTES = 1024 * 1024 };

struct range_stream {
    bool has_total;    /* the first page has the count; otherwise it is the number of items */
    uint64_t count;    /* so far */
    uint64_t revision; /* for the header; 0 until the first page */
};

static void send_page(struct etcd_call *call, const Raftkv__V1__ListResponse *page, bool is_last) {
    ARENA_ON_STACK(arena, 1024);
    Etcd__RangeStreamResponse message = ETCD__RANGE_STREAM_RESPONSE__INIT;
    Etcd__RangeResponse *range = etcd_list_response(&arena, page);
    struct range_stream *stream = call->data;

    if (stream->revision == 0) {
        stream->revision = MAX(page->revision, page->current_revision);
        stream->count = page->total;
    }
    if (!stream->has_total)
        stream->count += page->n_items;
    range->header = is_last ? etcd_header(call, stream->revision) : NULL;
    range->count = is_last ? (int64_t)stream->count : 0;
    range->more &= is_last;
    message.range_response = range;
    rpc_send(call->rpc, &message.base);
}

static bool on_stream_page(struct etcd_call *call, const Raftkv__V1__ListResponse *page,
                           const struct kv_extent *) {
    send_page(call, page, false);
    return rpc_has_capacity(call->rpc);
}

static void on_stream_end(struct etcd_call *call, const Raftkv__V1__Response *response) {
    send_page(call, response->list, true);
    etcd_finish(call);
}

static bool may_omit_keys(const Etcd__RangeRequest *request) {
    return request->count_only || request->limit > 0 || request->min_mod_revision != 0 ||
           request->max_mod_revision != 0 || request->min_create_revision != 0 ||
           request->max_create_revision != 0;
}

void etcd_stream_range(struct etcd_call *call, Raftkv__V1__ListRequest *list) {
    const struct etcd_list_stream pages = {.limit = etcd_range_limit(call->request),
                                           .page = on_stream_page};
    struct range_stream *stream = etcd_alloc(call, sizeof *stream);

    /* Ask for the total only if the stream may omit keys. Counting delays the first page by a scan
     * of the whole range. */
    stream->has_total = may_omit_keys(call->request);
    list->with_total = stream->has_total;
    /* Make the pages small only in key order. In any other order, each page scans the whole
     * range. */
    if (!list->count_only && list->sort == RAFTKV__V1__SORT_TARGET__SORT_TARGET_KEY)
        list->max_bytes = PAGE_BYTES;
    call->data = stream;
    etcd_list(call, list, list->count_only ? NULL : &pages, on_stream_end);
}
