#include "api/etcd/kv/range_stream.h"

#include "api/etcd/kv/requests.h"
#include "api/etcd/kv/responses.h"

/* Of keys and values. It is well below the 4 MiB that gRPC libraries accept by default. */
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

static bool on_page(struct etcd_call *call, const Raftkv__V1__ListResponse *page,
                    const struct kv_extent *extent) {
    (void)extent;
    send_page(call, page, false);
    return rpc_has_capacity(call->rpc);
}

static void on_last_page(struct etcd_call *call, const Raftkv__V1__Response *response) {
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
                                           .page = on_page};
    struct range_stream *stream = etcd_alloc(call, sizeof *stream);

    /* Counting would delay the first page by a scan of the whole range. */
    stream->has_total = may_omit_keys(call->request);
    list->with_total = stream->has_total;
    /* In any other order, each page scans the whole range, so there should be few. */
    if (!list->count_only && list->sort == RAFTKV__V1__SORT_TARGET__SORT_TARGET_KEY)
        list->max_bytes = PAGE_BYTES;
    call->data = stream;
    etcd_list(call, list, list->count_only ? NULL : &pages, on_last_page);
}
