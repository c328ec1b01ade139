/* The life of a stream, and its request. */
#include <strings.h>

#include "base/starts_with.h"
#include "net/http/private.h"

enum {
    STREAM_SIZE = 1024,                /* with space for the usual headers */
    STREAM_MEMORY = STREAM_SIZE + 512, /* with libnghttp2's part */
    FIELD_OVERHEAD = 32,
};

struct http_header {
    struct http_header *next;
    size_t name_size;
    char text[]; /* the name and the value, each followed by NUL */
};

struct http_stream *http_stream_new(struct http_client *client) {
    struct http_stream *stream = xmalloc(STREAM_SIZE);

    *stream = (struct http_stream){
        .client = client, .method = "", .path = "", .query = "", .last_header = &stream->headers};
    arena_init(&stream->arena, stream->arena_memory, STREAM_SIZE - sizeof *stream);
    list_append(&client->streams, &stream->link);
    client->streams_open++;
    client->established = true;
    list_init(&stream->waiting_link);
    list_init(&stream->timed_link);
    list_init(&stream->expendable_link);
    stream->holder.evict = http_stream_evict;
    holder_assign(&stream->holder, &client->server->port->network.accounts.unidentified);
    http_count_memory(stream, &stream->own_memory, STREAM_MEMORY);
    http_await_body(stream, true);
    return stream;
}

void http_stream_free(struct http_stream *stream) {
    http_stream_cancel(stream);
    stream->client->idle_since = http_now(stream->client->server);
    stream->client->streams_open--;
    stream->client->pages_open -= stream->is_page;
    list_remove(&stream->link);
    list_remove(&stream->timed_link);
    list_remove(&stream->expendable_link);
    holder_assign(&stream->holder, NULL);
    http_count_memory(stream, &stream->own_memory, 0);
    arena_deinit(&stream->arena);
    free(stream);
}

void http_stream_attach(struct http_stream *stream, const struct http_stream_events *events,
                        void *data) {
    stream->events = events;
    stream->data = data;
}

void http_set_expendable(struct http_stream *stream, bool is_expendable) {
    list_remove(&stream->expendable_link);
    if (is_expendable)
        list_append(&stream->client->expendable, &stream->expendable_link);
}

struct http_client *http_stream_client(const struct http_stream *stream) {
    return stream->client;
}

bool http_is_version_2(const struct http_stream *stream) {
    return stream->client->protocol->version == 2;
}

/* ---- headers ---- */

/* Copies `text` to `to`, and appends a NUL. Returns the position after the NUL. */
static char *put_text(char *to, struct bytes text) {
    if (text.size > 0)
        memcpy(to, text.data, text.size);
    to[text.size] = '\0';
    return to + text.size + 1;
}

static void set_target(struct http_stream *stream, char *target) {
    char *query = strchr(target, '?');
    const char *authority;

    if (query) {
        *query = '\0';
        stream->query = query + 1;
    }
    authority = target[0] == '/' ? NULL : strstr(target, "://");
    stream->path = authority ? strchrnul(authority + strlen("://"), '/') : target;
}

void http_stream_add_header(struct http_stream *stream, struct bytes name, struct bytes value) {
    struct http_header *header;
    char *text;

    stream->header_bytes += name.size + value.size + FIELD_OVERHEAD;
    if (stream->header_bytes > HTTP_HEADER_BYTES_MAX)
        return;
    header = arena_take(&stream->arena, sizeof *header + name.size + value.size + 2);
    *header = (struct http_header){.name_size = name.size};
    text = put_text(header->text, name);
    put_text(text, value);
    if (header->text[0] != ':') {
        *stream->last_header = header;
        stream->last_header = &header->next;
    } else if (strcmp(header->text, ":path") == 0) {
        set_target(stream, text);
    } else if (strcmp(header->text, ":method") == 0) {
        stream->method = text;
    }
    if (stream->arena.pieces)
        http_count_memory(stream, &stream->own_memory,
                          STREAM_MEMORY + arena_allocated(&stream->arena));
}

const char *http_request_header(const struct http_stream *stream, const char *name) {
    size_t size = strlen(name);

    for (const struct http_header *header = stream->headers; header; header = header->next)
        if (header->name_size == size && strcasecmp(header->text, name) == 0)
            return header->text + size + 1;
    return NULL;
}

const char *http_request_method(const struct http_stream *stream) {
    return stream->method;
}

const char *http_request_path(const struct http_stream *stream) {
    return stream->path;
}

static bool is_word(const char *text, const char *delimiters, const char *word) {
    return strcspn(text, delimiters) == strlen(word) && starts_with(text, word);
}

bool http_query_has(const struct http_stream *stream, const char *name, const char *value) {
    size_t size = strlen(name);

    for (const char *at = stream->query; *at; at += strcspn(at, "&"), at += strspn(at, "&"))
        if (is_word(at, "=&", name) &&
            (!value || (at[size] == '=' && is_word(at + size + 1, "&", value))))
            return true;
    return false;
}

/* ---- the body ---- */

void http_stream_receive(struct http_stream *stream, struct bytes piece) {
    const struct http_server *server = stream->client->server;

    stream->has_replied = false;
    if (stream->request_due != 0) {
        uint64_t latest = http_now(server) + server->request_timeout_ms;

        stream->request_due += piece.size;
        if (stream->request_due > latest)
            stream->request_due = latest;
    }
    if (stream->events && stream->events->body) {
        stream->events->body(stream->data, piece);
        return;
    }
    stream->discarded_bytes += piece.size;
    if (stream->discarded_bytes > HTTP_DISCARDED_BYTES_MAX)
        http_stream_fail(stream, 413, "The request body is too large.");
}

void http_stream_receive_end(struct http_stream *stream) {
    stream->request_done = true;
    http_await_body(stream, false);
    if (stream->events && stream->events->body_end)
        stream->events->body_end(stream->data);
}

void http_expect(struct http_stream *stream, size_t size) {
    if (stream->client->protocol->open_window)
        stream->client->protocol->open_window(stream, size);
    connection_touch(&stream->client->connection);
}

void http_set_paused(struct http_stream *stream, bool paused) {
    if (stream->paused == paused)
        return;
    stream->paused = paused;
    if (!paused)
        http_expect(stream, 0);
}
