/*
 * A stream is a call that is answered in pages (docs/internals/load.md). The stream is
 * admitted once. Each page is then a separate read, which is authorized, sliced and held back like
 * any other read. A stream that waits for its caller keeps only its reader and its pin.
 */
#pragma once

#include "service/core/call.h"

struct call_stream {
    struct kv_reader reader;
    service_page page;
    bool is_local; /* only this node's state may answer, and no read index is needed */
};

struct call_stream *stream_new(const struct service_stream *options);

static inline void stream_free(struct call_stream *stream) {
    kv_reader_close(&stream->reader);
    free(stream);
}

/* Whether the caller has received a page. */
static inline bool stream_has_begun(const struct call_stream *stream) {
    return stream && stream->reader.revision != 0;
}

/* Reads the next page of a local stream. Takes the place of read_start(). */
void stream_read(struct call *call);
/* Call it when the leader has answered a forwarded stream with a page that is not the last. Drops
 * that page, and starts again on this node's state once this node has applied `revision`. */
void stream_restart_locally(struct call *call, uint64_t revision);
/* Gives the reader of a sorted list memory to look ahead, if it has none yet and the node's budget
 * allows it. */
void stream_reserve_ahead(struct call *call);
/* Passes on a page that is not the last, or drops it if the flow is full. The handler's execute()
 * is called again for the next page. */
void stream_send(struct call *call, const Raftkv__V1__Response *response, struct kv_page *page);
