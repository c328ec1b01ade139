/* HTTP/1.0 and 1.1 (RFC 9112). A connection has one stream at a time; pipelined requests wait as
 * unparsed input. */
#include <ctype.h>
#include <stdio.h>
#include <strings.h>

#include "net/http/framing.h"
#include "net/http/parser.h"
#include "net/http/private.h"

enum { BACKLOG_MAX = 16 * 1024 };

struct http1 {
    request_parser parser;
    struct framing framing;
    struct http_client *client;
    struct http_stream *stream;
    struct buffer backlog;       /* input after the current request */
    struct buffer name, value;   /* of the header being parsed */
    unsigned transfer_encodings; /* the number of Transfer-Encoding headers in the request */
    bool in_value;
    bool is_complete; /* the whole request has been parsed */
    bool is_old;      /* HTTP/1.0 */
    bool chunked;     /* the response is chunked */
    bool keep_alive;  /* another request may follow */
    bool awaits_continue;
};

static void put(struct http1 *h, const char *text) {
    connection_write(&h->client->connection, text_bytes(text));
}

/* ---- requests ---- */

static int on_message_begin(request_parser *parser) {
    struct http1 *h = parser->data;

    h->stream = http_stream_new(h->client);
    h->transfer_encodings = 0;
    buffer_append_text(&h->name, ":path");
    return 0;
}

static void refuse_malformed(struct http1 *h, const char *reason) {
    char text[160];

    if (!h->stream)
        h->stream = http_stream_new(h->client);
    snprintf(text, sizeof text, "Malformed request: %s.", reason);
    http_stream_fail(h->stream, 400, text);
}

static void end_header(struct http1 *h) {
    static const char encoding[] = "transfer-encoding";

    h->transfer_encodings += h->name.size == strlen(encoding) &&
                             strncasecmp((char *)h->name.data, encoding, h->name.size) == 0;
    while (h->value.size > 0 && isblank(h->value.data[h->value.size - 1]))
        h->value.size--;
    http_stream_add_header(h->stream, buffer_bytes(&h->name), buffer_bytes(&h->value));
    h->name.size = h->value.size = 0;
    h->in_value = false;
}

static int collect(struct http1 *h, bool is_value, const char *text, size_t size) {
    if (h->stream->dispatched) /* trailers */
        return 0;
    if (h->in_value && !is_value)
        end_header(h);
    h->in_value = is_value;
    buffer_append(is_value ? &h->value : &h->name, text, size);
    if (h->stream->header_bytes + h->name.size + h->value.size <= HTTP_HEADER_BYTES_MAX)
        return 0;
    end_header(h);
    http_dispatch(h->stream); /* refuses it */
    return -1;
}

static int on_name(request_parser *parser, const char *text, size_t size) {
    return collect(parser->data, false, text, size);
}

static int on_value(request_parser *parser, const char *text, size_t size) {
    return collect(parser->data, true, text, size);
}

/* Prepares to read the body. The parser has already refused a Content-Length that is invalid,
 * repeated, or combined with chunked encoding. */
static void begin_body(struct http1 *h) {
    const char *encoding = http_request_header(h->stream, "transfer-encoding");

    if (!encoding)
        framing_begin_body(&h->framing, parser_content_length(&h->parser));
    else if (h->is_old)
        refuse_malformed(h, "HTTP/1.0 has no Transfer-Encoding");
    else if (h->transfer_encodings > 1 || strcasecmp(encoding, "chunked") != 0)
        refuse_malformed(h, "Transfer-Encoding may only be \"chunked\", and appear once");
    else
        framing_begin_chunks(&h->framing);
}

static int on_headers_complete(request_parser *parser) {
    struct http1 *h = parser->data;
    struct http_stream *stream = h->stream;
    const char *expect;

    end_header(h);
    stream->method = parser_method(parser);
    parser->upgrade = 0; /* a server may ignore Upgrade */
    if (parser->http_major != 1)
        http_stream_fail(stream, 505, "This port speaks HTTP/1.0, HTTP/1.1 and HTTP/2.");
    h->is_old = parser->http_minor == 0;
    /* Accept lines that end with LF alone, as handwritten probes send them. But close the
     * connection afterwards, because a proxy may have split such lines differently. */
    h->keep_alive = parser_keeps_alive(parser) && !h->framing.has_bare_lf;
    begin_body(h);
    expect = http_request_header(stream, "expect");
    h->awaits_continue = !h->is_old && expect && strcasecmp(expect, "100-continue") == 0;
    http_dispatch(stream);
    if (h->awaits_continue && !stream->begun)
        put(h, "HTTP/1.1 100 Continue\r\n\r\n");
    h->awaits_continue = false;
    return 0;
}

static int on_chunk_header(request_parser *parser) {
    struct http1 *h = parser->data;

    framing_begin_chunk(&h->framing, parser->content_length);
    return 0;
}

static int on_body(request_parser *parser, const char *data, size_t size) {
    struct http1 *h = parser->data;

    http_stream_receive(h->stream, (struct bytes){(const uint8_t *)data, size});
    return 0;
}

static int on_message_complete(request_parser *parser) {
    struct http1 *h = parser->data;

    h->framing = (struct framing){0};
    h->is_complete = true;
    http_stream_receive_end(h->stream);
    return 0;
}

static const request_callbacks callbacks = {
    .on_message_begin = on_message_begin,
    .on_url = on_value,
    .on_header_field = on_name,
    .on_header_value = on_value,
    .on_headers_complete = on_headers_complete,
    .on_chunk_header = on_chunk_header,
    .on_body = on_body,
    .on_message_complete = on_message_complete,
};

static void await_request(struct http1 *h) {
    parser_init(&h->parser, &callbacks);
    h->parser.data = h;
    h->is_complete = false;
}

/* Parses the input, but stops at the end of a request, which is always the end of a piece. Returns
 * how many bytes it has consumed. */
static size_t parse(struct http1 *h, struct bytes input) {
    struct bytes rest = input, piece;

    while (rest.size > 0 && !h->is_complete) {
        const char *error;

        if (h->stream && h->stream->failed)
            return input.size;
        error = framing_take(&h->framing, &rest, &piece);
        if (!error && piece.size > 0)
            error = parser_feed(&h->parser, &callbacks, piece);
        if (error)
            refuse_malformed(h, error);
    }
    return input.size - rest.size;
}

/* Whether to read from the connection. Reading continues while a response is pending, so that the
 * server notices if the client disconnects. */
static bool wants_input(const struct http1 *h) {
    return h->backlog.size < BACKLOG_MAX &&
           !(h->stream && h->stream->paused && !h->stream->request_done);
}

static void receive(struct http_client *client, struct bytes input) {
    struct http1 *h = client->state;
    size_t used = parse(h, input);

    buffer_append(&h->backlog, input.data + used, input.size - used);
    if (!wants_input(h))
        connection_pause(&client->connection);
}

static void next_request(struct http1 *h) {
    http_stream_free(TAKE(h->stream));
    await_request(h);
    if (h->backlog.size > 0)
        buffer_consume(&h->backlog, parse(h, buffer_bytes(&h->backlog)));
    if (h->backlog.size == 0)
        buffer_deinit(&h->backlog);
}

static bool flush(struct http_client *client, size_t limit) {
    struct http1 *h = client->state;
    struct http_stream *stream = h->stream;

    if (stream && stream->ended) {
        if (stream->failed || !h->keep_alive || client->input_ended)
            return false;
        if (!stream->request_done)
            http_await_body(stream, true);
        else if (connection_pending(&client->connection) < limit)
            next_request(h);
    }
    if (wants_input(h))
        connection_resume(&client->connection);
    return true;
}

/* ---- responses ---- */

/* Writes a header with its name capitalized, as in Content-Type. Simple clients recognize no other
 * spelling. */
static void put_field(struct http1 *h, const char *name, const char *value) {
    uint8_t *to = connection_append(&h->client->connection, strlen(name));

    for (size_t i = 0; name[i]; i++)
        to[i] = (uint8_t)(i == 0 || name[i - 1] == '-' ? toupper(name[i]) : name[i]);
    put(h, ": ");
    put(h, value);
    put(h, "\r\n");
}

static void begin(struct http_stream *stream, unsigned status, const struct http_field *fields,
                  size_t length) {
    struct http1 *h = stream->client->state;
    bool has_length = length != HTTP_LENGTH_UNKNOWN;
    char text[64];

    h->chunked = !has_length && !h->is_old;
    if (stream->failed || h->client->refusal)
        h->keep_alive = false;
    /* Close the connection if the client still awaits "100 Continue". It is then unknown whether
     * its next bytes are the body or a new request. */
    if (h->awaits_continue)
        h->keep_alive = false;
    /* HTTP/1.0 has no chunks, so only the end of the connection can end this body. */
    if (h->is_old && !has_length)
        h->keep_alive = false;
    snprintf(text, sizeof text, "HTTP/1.%d %u %s\r\n", !h->is_old, status,
             http_status_text(status));
    put(h, text);
    for (; fields->name; fields++)
        put_field(h, fields->name, fields->value);
    if (has_length) {
        snprintf(text, sizeof text, "%zu", length);
        put_field(h, "content-length", text);
    }
    if (h->chunked)
        put_field(h, "transfer-encoding", "chunked");
    if (!h->keep_alive || h->is_old)
        put_field(h, "connection", h->keep_alive ? "keep-alive" : "close");
    put(h, "\r\n");
}

static uint8_t *append(struct http_stream *stream, size_t size) {
    struct http1 *h = stream->client->state;
    char header[24];
    uint8_t *data;

    if (!h->chunked)
        return connection_append(&h->client->connection, size);
    snprintf(header, sizeof header, "%zx\r\n", size);
    put(h, header);
    data = connection_append(&h->client->connection, size + 2);
    data[size] = '\r';
    data[size + 1] = '\n';
    return data;
}

static void end(struct http_stream *stream, const struct http_field *) {
    struct http1 *h = stream->client->state;

    if (h->chunked)
        put(h, "0\r\n\r\n");
}

/* ---- the connection ---- */

static void start(struct http_client *client) {
    struct http1 *h = xcalloc(1, sizeof *h);

    await_request(h);
    h->client = client;
    client->state = h;
}

static void stop(struct http_client *client) {
    struct http1 *h = client->state;

    if (h->stream)
        http_stream_free(h->stream);
    buffer_deinit(&h->backlog);
    buffer_deinit(&h->name);
    buffer_deinit(&h->value);
    free(h);
}

const struct http_protocol http1_protocol = {
    .version = 1,
    .start = start,
    .stop = stop,
    .receive = receive,
    .flush = flush,
    .begin = begin,
    .append = append,
    .end = end,
};
