/* The response of a stream, and its backpressure. */
#include <stdcountof.h>

#include "base/check.h"
#include "base/limits.h"
#include "net/http/private.h"

const char *http_status_text(unsigned status) {
    static const struct {
        unsigned status;
        const char *text;
    } phrases[] = {
        {200, "OK"},
        {400, "Bad Request"},
        {401, "Unauthorized"},
        {403, "Forbidden"},
        {404, "Not Found"},
        {405, "Method Not Allowed"},
        {408, "Request Timeout"},
        {409, "Conflict"},
        {413, "Payload Too Large"},
        {429, "Too Many Requests"},
        {431, "Request Header Fields Too Large"},
        {499, "Client Closed Request"},
        {500, "Internal Server Error"},
        {501, "Not Implemented"},
        {503, "Service Unavailable"},
        {504, "Gateway Timeout"},
        {505, "HTTP Version Not Supported"},
    };

    for (size_t i = 0; i < countof(phrases); i++)
        if (phrases[i].status == status)
            return phrases[i].text;
    return ""; /* the phrase is optional (RFC 9112, section 4) */
}

static void detach(struct http_stream *stream) {
    stream->events = NULL;
    stream->paused = false;
    if (stream->handler_memory > 0)
        http_set_held(stream, 0);
    list_remove(&stream->waiting_link);
}

static void mark_ended(struct http_stream *stream) {
    detach(stream);
    stream->ended = true;
    connection_hurry(&stream->client->connection, stream->writes);
}

static void begin(struct http_stream *stream, unsigned status, const struct http_field *fields,
                  size_t length) {
    check(!stream->begun);
    stream->begun = true;
    stream->client->protocol->begin(stream, status, fields, length);
    connection_touch(&stream->client->connection);
}

void http_begin(struct http_stream *stream, unsigned status, const struct http_field *fields) {
    begin(stream, status, fields, HTTP_LENGTH_UNKNOWN);
}

void http_note_write(struct http_stream *stream) {
    stream->writes = true;
}

static void send_appended(struct http_stream *stream) {
    if (stream->has_replied)
        connection_touch(&stream->client->connection);
    else
        connection_hurry(&stream->client->connection, stream->writes);
    stream->has_replied = true;
}

uint8_t *http_append(struct http_stream *stream, size_t size) {
    uint8_t *data;

    check(stream->begun && !stream->ended && size > 0);
    data = stream->client->protocol->append(stream, size);
    send_appended(stream);
    return data;
}

void http_append_shared(struct http_stream *stream, struct shared_bytes *shared) {
    enum { SHARED_MIN = 2048 }; /* a shorter copy costs less than the reference */

    if (shared->size < SHARED_MIN || !stream->client->protocol->share) {
        memcpy(http_append(stream, shared->size), shared->data, shared->size);
        return;
    }
    check(stream->begun && !stream->ended);
    stream->client->protocol->share(stream, shared);
    send_appended(stream);
}

void http_end(struct http_stream *stream, const struct http_field *trailers) {
    check(stream->begun && !stream->ended);
    stream->client->protocol->end(stream, trailers);
    mark_ended(stream);
}

void http_abort(struct http_stream *stream) {
    stream->failed = true;
    if (stream->client->protocol->abort)
        stream->client->protocol->abort(stream);
    mark_ended(stream);
}

void http_respond_with(struct http_stream *stream, unsigned status, const struct http_field *fields,
                       struct bytes body) {
    begin(stream, status, fields, body.size);
    if (body.size > 0 && strcmp(stream->method, "HEAD") != 0)
        memcpy(http_append(stream, body.size), body.data, body.size);
    http_end(stream, NULL);
}

void http_respond(struct http_stream *stream, unsigned status, const char *content_type,
                  struct bytes body) {
    http_respond_with(stream, status, (struct http_field[]){{"content-type", content_type}, {0}},
                      body);
}

void http_respond_text(struct http_stream *stream, unsigned status, const char *text) {
    http_respond(stream, status, "text/plain; charset=utf-8",
                 (struct bytes){(const uint8_t *)text, strlen(text)});
}

void http_refuse_method(struct http_stream *stream, const char *allowed) {
    _cleanup_free_ char *text = xasprintf("This path allows only %s.\n", allowed);
    const struct http_field fields[] = {{"content-type", "text/plain"}, {"allow", allowed}, {0}};

    http_respond_with(stream, 405, fields, (struct bytes){(uint8_t *)text, strlen(text)});
}

void http_refuse(struct http_stream *stream, unsigned status, const char *text) {
    const struct http_server *server = stream->client->server;
    _cleanup_free_ char *line = NULL;

    if (server->refuser) {
        server->refuser(stream, status, text);
        return;
    }
    line = xasprintf("%s\n", text);
    http_respond_text(stream, status, line);
}

void http_stream_cancel(struct http_stream *stream) {
    const struct http_stream_events *events = stream->events;

    detach(stream);
    if (events)
        events->aborted(stream->data);
}

void http_stream_fail(struct http_stream *stream, unsigned status, const char *text) {
    if (stream->failed)
        return;
    http_stream_cancel(stream);
    stream->failed = true;
    if (stream->begun)
        http_abort(stream);
    else
        http_refuse(stream, status, text);
}

/* ---- backpressure ---- */

size_t http_unsent(const struct http_stream *stream) {
    return http_queued(stream) + connection_pending(&stream->client->connection);
}

static bool has_capacity(const struct http_stream *stream, size_t window) {
    struct http_client *client = stream->client;

    return client->connection.owner_output < HTTP_CLIENT_OUTPUT_MAX &&
           backpressure_allows(&client->server->port->backpressure, http_unsent(stream), window);
}

bool http_client_has_capacity(struct http_client *client) {
    return backpressure_allows(&client->server->port->backpressure,
                               client->complete_unsent + connection_pending(&client->connection),
                               CLIENT_OUTPUT_MAX);
}

static void wait_for_turn(struct http_stream *stream) {
    if (list_empty(&stream->waiting_link))
        list_append(&stream->client->waiting, &stream->waiting_link);
}

bool http_has_capacity(struct http_stream *stream) {
    if (has_capacity(stream, HTTP_STREAM_OUTPUT_MAX))
        return true;
    wait_for_turn(stream);
    return false;
}

void http_wake(struct http_stream *stream) {
    stream->woken = true;
    wait_for_turn(stream);
    connection_touch(&stream->client->connection);
}

/* Wakes each waiting stream once half of its window is free, so that it produces output in a few
 * large steps. Streams that are still full stay in the list, ahead of those that have just been
 * woken. */
void http_wake_streams(struct http_client *client) {
    struct list streams, skipped, *link;

    list_init(&streams);
    list_init(&skipped);
    list_move(&streams, &client->waiting);
    while ((link = list_pop(&streams))) {
        struct http_stream *stream = container_of(link, struct http_stream, waiting_link);

        if (!stream->woken && !has_capacity(stream, HTTP_STREAM_OUTPUT_MAX / 2)) {
            list_append(&skipped, link);
            continue;
        }
        stream->woken = false;
        if (stream->events->ready)
            stream->events->ready(stream->data);
    }
    list_move(&skipped, &client->waiting);
    list_move(&client->waiting, &skipped);
}
