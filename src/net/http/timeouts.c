/* The timeouts of streams. Nearly all of them are cancelled within milliseconds, so they are kept
 * in an unordered list that is reviewed periodically. */
#include "net/http/private.h"

enum { REVIEW_MS = 100 };

static void review(struct deadline *deadline);

static void schedule(struct http_stream *stream) {
    struct http_server *server = stream->client->server;

    list_remove(&stream->timed_link);
    if (stream->timeout_at == 0 && stream->request_due == 0)
        return;
    list_append(&server->timed, &stream->timed_link);
    server->stream_review.passed = review;
    if (!server->stream_review.active)
        deadline_start(&server->port->network, &server->stream_review, REVIEW_MS);
}

static bool expire(uint64_t *time, uint64_t now) {
    if (*time == 0 || *time > now)
        return false;
    *time = 0;
    return true;
}

static void review(struct deadline *deadline) {
    struct http_server *server = container_of(deadline, struct http_server, stream_review);
    uint64_t now = http_now(server);

    LIST_DRAIN (struct http_stream, stream, &server->timed, timed_link) {
        if (expire(&stream->request_due, now))
            http_stream_fail(stream, 408, "The request arrived too slowly.");
        if (expire(&stream->timeout_at, now) && stream->events && stream->events->timed_out)
            stream->events->timed_out(stream->data);
        schedule(stream);
    }
}

void http_set_timeout(struct http_stream *stream, uint64_t milliseconds) {
    stream->timeout_at = http_now(stream->client->server) + milliseconds;
    schedule(stream);
}

void http_await_body(struct http_stream *stream, bool awaited) {
    const struct http_server *server = stream->client->server;

    awaited = awaited && !stream->request_done;
    if (awaited == (stream->request_due != 0))
        return;
    stream->request_due = awaited ? http_now(server) + server->request_timeout_ms : 0;
    schedule(stream);
}
