/*
 * HTTP/2 (RFC 9113) with libnghttp2. Each stream queues its output until the client's window allows
 * it. Input is throttled by the streams' windows only, so one stream never blocks another.
 *
 * The server cannot simply stop reading the socket, because it would then miss the window updates
 * that let its responses drain.
 */
#include <dlfcn.h>
#include <nghttp2/nghttp2.h>
#include <stdcountof.h>
#include <stdio.h>
#include <sys/param.h>

#include "base/check.h"
#include "base/message_ids.h"
#include "base/without_const.h"
#include "net/http/private.h"

enum {
    CONNECTION_WINDOW = 16 * 1024 * 1024,
    FRAME_HEADER_BYTES = 9,
    QUEUED_FRAMES_MAX = 3 * HTTP_STREAMS_MAX, /* with this many frames queued, reading pauses */
    /* A request that is reset can have a window of data in flight, in frames of 16 KiB. */
    GLITCHES_BURST = HTTP_STREAMS_MAX * (HTTP_STREAM_WINDOW / 16384),
    GLITCHES_PER_SECOND = 100000,
};

struct http2 {
    nghttp2_session *session;
    struct http_client *client;
    size_t limit; /* the `limit` argument of the running flush() */
    bool broken;
};

static nghttp2_session *session_of(const struct http_client *client) {
    return ((struct http2 *)client->state)->session;
}

/* ---- the queue of a stream ---- */

/* The queue grows by adding blocks, because a growing buffer would copy its bytes repeatedly. */
struct output_block {
    struct output_block *next;
    size_t capacity, size, sent;
    struct shared_bytes *shared; /* if set, it has the bytes, and the block is full */
    uint8_t data[];
};

static void link_block(struct http_stream *stream, struct output_block *block) {
    if (stream->last_block)
        stream->last_block->next = block;
    else
        stream->first_block = block;
    stream->last_block = block;
}

/* Adds a block with room for `size` bytes to the stream's queue. The block is at least as large as
 * the data already queued, up to a limit. Small messages thus need few allocations, and a short
 * queue needs little memory. Between shared blocks there is usually only a header. */
static void add_block(struct http_stream *stream, size_t size) {
    enum { BLOCK_MIN = 256, GROWN_BLOCK_MAX = 64 * 1024 };
    size_t growth = stream->last_block && stream->last_block->shared ? 0 : stream->queued;
    size_t capacity = MAX(MAX(size, BLOCK_MIN), MIN(growth, GROWN_BLOCK_MAX));
    struct output_block *block = xmalloc(sizeof *block + capacity);

    *block = (struct output_block){.capacity = capacity};
    link_block(stream, block);
}

/* Frees the first block of the queue. Until a block is freed, even the part that was sent counts as
 * memory in use. */
static void drop_first_block(struct http_stream *stream) {
    struct connection *connection = &stream->client->connection;
    struct output_block *block = stream->first_block;

    connection_set_owner_output(connection, connection->owner_output - block->size);
    stream->first_block = block->next;
    if (!block->next)
        stream->last_block = NULL;
    shared_bytes_unref(block->shared);
    free(block);
}

/* Removes bytes from the front of a stream's queue, and copies them unless `to` is NULL. */
static void dequeue(struct http_stream *stream, size_t size, uint8_t *to) {
    struct http_client *client = stream->client;

    if (stream->ended)
        client->complete_unsent -= size;
    stream->output_moved = http_now(client->server);
    stream->queued -= size;
    for (size_t done = 0; done < size;) {
        struct output_block *block = stream->first_block;
        const uint8_t *from = block->shared ? block->shared->data : block->data;
        size_t part = MIN(size - done, block->size - block->sent);

        if (to)
            memcpy(to + done, from + block->sent, part);
        done += part;
        block->sent += part;
        if (block->sent == block->size)
            drop_first_block(stream);
    }
}

static void count_appended(struct http_stream *stream, size_t size) {
    struct http_client *client = stream->client;

    if (http_queued(stream) == 0) {
        stream->output_moved = http_now(client->server);
        nghttp2_session_resume_data(session_of(client), stream->id);
    }
    stream->queued += size;
    connection_set_owner_output(&client->connection, client->connection.owner_output + size);
}

static uint8_t *append(struct http_stream *stream, size_t size) {
    struct output_block *block = stream->last_block;

    if (!block || block->capacity - block->size < size)
        add_block(stream, size);
    block = stream->last_block;
    block->size += size;
    count_appended(stream, size);
    return block->data + block->size - size;
}

/* Each stream counts the bytes as its own, because it may be the last to hold them. */
static void share(struct http_stream *stream, struct shared_bytes *shared) {
    struct output_block *block = xmalloc(sizeof *block);

    *block = (struct output_block){
        .capacity = shared->size, .size = shared->size, .shared = shared_bytes_ref(shared)};
    link_block(stream, block);
    count_appended(stream, shared->size);
}

/* ---- responses ---- */

static nghttp2_nv make_pair(const char *name, const char *value) {
    return (nghttp2_nv){without_const(name), without_const(value), strlen(name), strlen(value),
                        NGHTTP2_NV_FLAG_NO_COPY_NAME};
}

static size_t make_pairs(const struct http_field *fields, nghttp2_nv *ret) {
    size_t count = 0;

    for (; fields[count].name; count++) {
        check(count < HTTP_FIELDS_MAX);
        ret[count] = make_pair(fields[count].name, fields[count].value);
    }
    return count;
}

/* Decides the size of the next DATA frame. The data itself is copied later, by send_data(). */
static ssize_t offer_data(nghttp2_session *session, int32_t id, uint8_t *, size_t size_max,
                          uint32_t *flags, nghttp2_data_source *source, void *) {
    struct http_stream *stream = source->ptr;
    size_t size = http_queued(stream);
    nghttp2_nv pairs[HTTP_FIELDS_MAX];

    if (stream->reset || (size == 0 && !stream->ended))
        return NGHTTP2_ERR_DEFERRED;
    *flags |= NGHTTP2_DATA_FLAG_NO_COPY;
    if (size > size_max)
        return (ssize_t)size_max;
    if (stream->ended)
        *flags |= NGHTTP2_DATA_FLAG_EOF;
    if (stream->trailers) {
        *flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
        if (nghttp2_submit_trailer(session, id, pairs, make_pairs(stream->trailers, pairs)) != 0)
            return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    }
    return (ssize_t)size;
}

static int send_data(nghttp2_session *, nghttp2_frame *, const uint8_t *header, size_t size,
                     nghttp2_data_source *source, void *data) {
    struct http_stream *stream = source->ptr;
    struct http2 *h = data;
    struct connection *connection = &h->client->connection;
    uint8_t *to;

    /* Reserve space for all frames at once, because growing the buffer frame by frame would copy
     * the earlier frames. */
    if (http_queued(stream) > size && connection->output.size < size)
        buffer_reserve(&connection->output, MIN(http_queued(stream), h->limit));
    to = connection_append(connection, FRAME_HEADER_BYTES + size);
    memcpy(to, header, FRAME_HEADER_BYTES);
    dequeue(stream, size, to + FRAME_HEADER_BYTES);
    return connection_pending(connection) < h->limit ? 0 : NGHTTP2_ERR_PAUSE;
}

static void begin(struct http_stream *stream, unsigned status, const struct http_field *fields,
                  size_t length) {
    const char digits[] = {(char)('0' + status / 100), (char)('0' + status / 10 % 10),
                           (char)('0' + status % 10), '\0'};
    nghttp2_data_provider provider = {.source.ptr = stream, .read_callback = offer_data};
    nghttp2_nv pairs[HTTP_FIELDS_MAX + 2];
    size_t count = 1 + make_pairs(fields, pairs + 1);
    struct http2 *h = stream->client->state;
    char text[24];

    pairs[0] = make_pair(":status", digits);
    if (length != HTTP_LENGTH_UNKNOWN && length > 0) {
        snprintf(text, sizeof text, "%zu", length);
        pairs[count++] = make_pair("content-length", text);
    }
    if (nghttp2_submit_response(h->session, stream->id, pairs, count, length ? &provider : NULL) !=
        0)
        h->broken = true;
}

static struct http_field *copy_fields(struct arena *arena, const struct http_field *fields) {
    struct http_field *copy;
    size_t count = 0;

    while (fields[count].name)
        count++;
    copy = arena_take(arena, (count + 1) * sizeof *copy);
    for (size_t i = 0; i < count; i++) {
        size_t size = strlen(fields[i].value) + 1;

        copy[i].name = fields[i].name;
        copy[i].value = memcpy(arena_take(arena, size), fields[i].value, size);
    }
    copy[count] = (struct http_field){0};
    return copy;
}

static void end(struct http_stream *stream, const struct http_field *trailers) {
    if (trailers)
        stream->trailers = copy_fields(&stream->arena, trailers);
    stream->client->complete_unsent += http_queued(stream);
    if (http_queued(stream) == 0)
        nghttp2_session_resume_data(session_of(stream->client), stream->id);
}

static void reset(struct http_stream *stream) {
    stream->reset = true;
    dequeue(stream, http_queued(stream), NULL);
    nghttp2_submit_rst_stream(session_of(stream->client), 0, stream->id,
                              stream->unprocessed ? NGHTTP2_REFUSED_STREAM
                                                  : NGHTTP2_INTERNAL_ERROR);
}

static bool has_small_body(const struct http_stream *stream) {
    const char *length = http_request_header(stream, "content-length");

    return length && strtoull(length, NULL, 10) < HTTP_STREAM_WINDOW;
}

/*
 * Resets a stream whose response is complete while its request is still arriving, because the rest
 * of the request is not needed (RFC 9113, section 8.1). But curl 7.88 discards the response if the
 * stream is reset. So if the body is small, the server waits for it and discards it instead.
 */
static int on_frame_sent(nghttp2_session *session, const nghttp2_frame *frame, void *) {
    int32_t id = frame->hd.stream_id;
    struct http_stream *stream;

    if (id == 0 || !(frame->hd.flags & NGHTTP2_FLAG_END_STREAM) ||
        nghttp2_session_get_stream_remote_close(session, id) != 0)
        return 0;
    stream = nghttp2_session_get_stream_user_data(session, id);
    if (!stream || stream->failed || !has_small_body(stream))
        return nghttp2_submit_rst_stream(session, 0, id, NGHTTP2_NO_ERROR);
    http_await_body(stream, true);
    return 0;
}

static bool flush(struct http_client *client, size_t limit) {
    struct http2 *h = client->state;

    h->limit = limit;
    while (!h->broken && connection_pending(&client->connection) < limit) {
        const uint8_t *frame;
        ssize_t size = nghttp2_session_mem_send(h->session, &frame);

        h->broken |= size < 0;
        if (size <= 0)
            break;
        connection_write(&client->connection, (struct bytes){frame, (size_t)size});
    }
    if (nghttp2_session_get_outbound_queue_size(h->session) < QUEUED_FRAMES_MAX)
        connection_resume(&client->connection);
    return !h->broken &&
           (nghttp2_session_want_read(h->session) || nghttp2_session_want_write(h->session));
}

/* ---- requests ---- */

/* Whether the connection holds too much memory to open another stream. The bound is much lower once
 * the port is well over its limit, which can happen if clients do not read their refusals. */
static bool holds_too_much(const struct connection *connection) {
    size_t limit = connection->network->held_max;
    bool is_overrun = connection->network->held > limit + limit / 8;

    return connection->memory > (is_overrun ? limit / 1024 : limit / 2);
}

static unsigned streams_max(const struct http_server *server) {
    return server->max_streams ?: HTTP_STREAMS_MAX;
}

/* Logs that a connection has reached the limit on streams. The client then holds back further
 * requests, and usually reports no error itself. */
static void log_stream_limit(struct http_client *client) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_STREAM_LIMIT);
    struct http_server *server = client->server;
    char address[64];

    connection_describe(&client->connection, address, sizeof address);
    journal_field(&event, "RAFTKV_PEER=%s", address);
    complain(&server->complaints, http_now(server), &event,
             "A connection from %s to the %s port has reached its limit of %u streams. Its further "
             "requests wait until a stream ends.",
             address, server->name, streams_max(server));
}

/* Ends expendable streams if the connection is about to reach its limit, or if the port's memory is
 * running short. Two end for each new one, so that their number falls. */
static void make_room(struct http_client *client) {
    const struct network *network = client->connection.network;

    if (client->streams_open + 1 < streams_max(client->server) &&
        network->held <= network->held_max / 2)
        return;
    for (int i = 0; i < 2 && !list_empty(&client->expendable); i++)
        http_stream_fail(
            container_of(list_pop(&client->expendable), struct http_stream, expendable_link), 503,
            "The stream was idle.");
}

static int on_begin_headers(nghttp2_session *session, const nghttp2_frame *frame, void *data) {
    struct http_client *client = ((struct http2 *)data)->client;
    struct http_stream *stream;

    if (frame->headers.cat != NGHTTP2_HCAT_REQUEST)
        return 0;
    /* Refuse new streams while draining. The GOAWAY may still be queued, but it already promises
     * that they are not processed. */
    if (client->refusal || holds_too_much(&client->connection))
        return nghttp2_submit_rst_stream(session, 0, frame->hd.stream_id, NGHTTP2_REFUSED_STREAM);
    make_room(client);
    stream = http_stream_new(client);
    stream->id = frame->hd.stream_id;
    if (client->streams_open == streams_max(client->server))
        log_stream_limit(client);
    return nghttp2_session_set_stream_user_data(session, stream->id, stream);
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_size, const uint8_t *value, size_t value_size, uint8_t, void *) {
    struct http_stream *stream = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);

    if (!stream || stream->dispatched)
        return 0;
    if (!nghttp2_check_header_name(name, name_size) ||
        !nghttp2_check_header_value(value, value_size))
        http_stream_fail(stream, 400, "A header contains an invalid character.");
    http_stream_add_header(stream, (struct bytes){name, name_size},
                           (struct bytes){value, value_size});
    /* Header compression can expand a small frame enormously. Far above the limit, close the
     * connection instead of sending an error response. */
    return stream->header_bytes > 16 * HTTP_HEADER_BYTES_MAX ? NGHTTP2_ERR_CALLBACK_FAILURE : 0;
}

static void end_request(struct http_stream *stream) {
    const char *length = http_request_header(stream, "content-length");

    if (length && strtoull(length, NULL, 10) != stream->received && !stream->ended)
        http_stream_fail(stream, 400, "The body does not match Content-Length.");
    http_stream_receive_end(stream);
}

static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *data) {
    struct http_stream *stream = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);

    ((struct http2 *)data)->client->established = true;
    if (!stream || (frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA))
        return 0;
    if (!stream->dispatched)
        http_dispatch(stream);
    if (frame->hd.flags & NGHTTP2_FLAG_END_STREAM)
        end_request(stream);
    return 0;
}

static void open_window(struct http_stream *stream, size_t size) {
    nghttp2_session *session = session_of(stream->client);

    nghttp2_session_consume_stream(session, stream->id, stream->unacknowledged);
    stream->unacknowledged = 0;
    if (size > HTTP_STREAM_WINDOW && size <= INT32_MAX &&
        (int32_t)size > nghttp2_session_get_stream_effective_local_window_size(session, stream->id))
        nghttp2_session_set_local_window_size(session, 0, stream->id, (int32_t)size);
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t id, const uint8_t *piece,
                   size_t size, void *) {
    struct http_stream *stream = nghttp2_session_get_stream_user_data(session, id);

    if (stream) {
        http_stream_receive(stream, (struct bytes){piece, size});
        stream->received += size;
        stream->unacknowledged += size;
        if (!stream->paused && !(flags & NGHTTP2_FLAG_END_STREAM))
            open_window(stream, 0);
    }
    return nghttp2_session_consume_connection(session, size);
}

static void close_stream(struct http_stream *stream) {
    dequeue(stream, http_queued(stream), NULL);
    http_stream_free(stream);
}

static int on_stream_close(nghttp2_session *session, int32_t id, uint32_t, void *) {
    struct http_stream *stream = nghttp2_session_get_stream_user_data(session, id);

    if (stream)
        close_stream(stream);
    return 0;
}

static void receive(struct http_client *client, struct bytes input) {
    struct http2 *h = client->state;

    if (!h->broken && nghttp2_session_mem_recv(h->session, input.data, input.size) < 0)
        h->broken = true;
    if (nghttp2_session_get_outbound_queue_size(h->session) >= QUEUED_FRAMES_MAX)
        connection_pause(&client->connection);
}

/* ---- the connection ---- */

static void refuse_more(struct http_client *client) {
    nghttp2_session *session = session_of(client);

    nghttp2_submit_goaway(session, 0, nghttp2_session_get_last_proc_stream_id(session),
                          NGHTTP2_NO_ERROR, (const uint8_t *)client->refusal,
                          strlen(client->refusal));
}

/* Raises libnghttp2's limit on queued frames. Versions after 1.70 end a connection at 5,000 queued
 * frames. The node may run with such a version even if it was built with an older one. The limit
 * needs a margin: after receive() has paused the connection, the last read and the open streams
 * still add frames. */
static void raise_queue_limit(nghttp2_option *option) {
    enum { LIMIT = 3 * QUEUED_FRAMES_MAX };
#if HAVE_NGHTTP2_QUEUE_OPTION
    nghttp2_option_set_max_outbound_queue_size(option, LIMIT);
#else
    void (*set)(nghttp2_option *, size_t) =
        dlsym(RTLD_DEFAULT, "nghttp2_option_set_max_outbound_queue_size");

    if (set)
        set(option, LIMIT);
#endif
}

/* Versions 1.67 and 1.68 count each DATA frame for a stream that this side has reset as a glitch,
 * and end the connection after 1,000. Every large request that is refused early causes some. */
static void raise_glitch_limit(nghttp2_option *option) {
    void (*set)(nghttp2_option *, uint64_t burst, uint64_t rate) =
        dlsym(RTLD_DEFAULT, "nghttp2_option_set_glitch_rate_limit");

    if (set)
        set(option, GLITCHES_BURST, GLITCHES_PER_SECOND);
}

static void new_session(struct http2 *h) {
    nghttp2_session_callbacks *callbacks;
    nghttp2_mem allocator = recycler_allocator(&h->client->server->recycler);
    nghttp2_option *option;

    check(nghttp2_session_callbacks_new(&callbacks) == 0 && nghttp2_option_new(&option) == 0);
    nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, on_begin_headers);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_close);
    nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, on_frame_sent);
    nghttp2_session_callbacks_set_send_data_callback(callbacks, send_data);
    nghttp2_option_set_no_auto_window_update(option, 1);
    /* Turn off libnghttp2's checks of HTTP messages. They would reject the :authority of some etcd
     * clients, such as "http://host:2379". */
    nghttp2_option_set_no_http_messaging(option, 1);
    nghttp2_option_set_no_closed_streams(option, 1);
    nghttp2_option_set_stream_reset_rate_limit(option, HTTP_RESETS_BURST, HTTP_RESETS_PER_SECOND);
    raise_queue_limit(option);
    raise_glitch_limit(option);
    check(nghttp2_session_server_new3(&h->session, callbacks, h, option, &allocator) == 0);
    nghttp2_option_del(option);
    nghttp2_session_callbacks_del(callbacks);
}

static void start(struct http_client *client) {
    const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, streams_max(client->server)},
        {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, HTTP_HEADER_BYTES_MAX},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, HTTP_STREAM_WINDOW},
    };
    struct http2 *h = xcalloc(1, sizeof *h);

    h->client = client;
    client->state = h;
    new_session(h);
    check(nghttp2_submit_settings(h->session, 0, settings, countof(settings)) == 0);
    check(nghttp2_session_set_local_window_size(h->session, 0, 0, CONNECTION_WINDOW) == 0);
    if (client->refusal)
        refuse_more(client);
}

static void stop(struct http_client *client) {
    struct list *link;

    while ((link = list_pop(&client->streams)))
        close_stream(container_of(link, struct http_stream, link));
    nghttp2_session_del(session_of(client));
    free(client->state);
}

const struct http_protocol http2_protocol = {
    .version = 2,
    .start = start,
    .stop = stop,
    .receive = receive,
    .flush = flush,
    .refuse_more = refuse_more,
    .begin = begin,
    .append = append,
    .share = share,
    .end = end,
    .abort = reset,
    .open_window = open_window,
};
