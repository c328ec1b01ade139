/* Chooses the handler for a request. */
#include "base/check.h"
#include "net/http/private.h"

struct http_page {
    const char *path;
    http_handler handler;
    void *data;
};

void http_server_add_page(struct http_server *server, const char *path, http_handler handler,
                          void *data) {
    server->pages = xrealloc(server->pages, (server->page_count + 1) * sizeof *server->pages);
    server->pages[server->page_count++] = (struct http_page){path, handler, data};
}

void http_server_set_fallback(struct http_server *server, http_handler handler, void *data) {
    server->fallback = handler;
    server->fallback_data = data;
}

void http_server_set_refuser(struct http_server *server, http_refuser refuser) {
    server->refuser = refuser;
}

static const struct http_page *find_page(const struct http_server *server, const char *path) {
    for (size_t i = 0; i < server->page_count; i++)
        if (strcmp(server->pages[i].path, path) == 0)
            return &server->pages[i];
    return NULL;
}

static bool has_method(const struct http_stream *stream, const char *method) {
    return strcmp(stream->method, method) == 0;
}

/* Whether this is HAProxy's default health check. */
static bool asks_for_server_options(const struct http_stream *stream) {
    return has_method(stream, "OPTIONS") &&
           (strcmp(stream->path, "/") == 0 || strcmp(stream->path, "*") == 0);
}

/* Serves a page. OPTIONS gets the same status as GET, because load balancers check health with it.
 * Pages ignore backpressure, so a client that does not read its responses is refused further
 * pages. */
static void serve_page(struct http_stream *stream, const struct http_page *page) {
    stream->is_page = true;
    if (!has_method(stream, "GET") && !has_method(stream, "HEAD") && !has_method(stream, "OPTIONS"))
        http_refuse_method(stream, "GET, HEAD, OPTIONS");
    else if (stream->client->pages_open >= HTTP_PAGES_MAX)
        http_refuse(stream, 429, "This connection has too many unread responses.");
    else
        page->handler(page->data, stream);
    stream->client->pages_open++;
}

void http_dispatch(struct http_stream *stream) {
    const struct http_server *server = stream->client->server;
    const struct http_page *page = find_page(server, stream->path);

    stream->dispatched = true;
    if (stream->failed)
        return;
    if (stream->header_bytes > HTTP_HEADER_BYTES_MAX)
        http_stream_fail(stream, 431, "The request headers are larger than 16 KiB.");
    else if (stream->client->refusal)
        http_stream_fail(stream, 503, stream->client->refusal);
    else if (page)
        serve_page(stream, page);
    else if (asks_for_server_options(stream))
        http_respond_text(stream, 200, "");
    else if (server->fallback)
        server->fallback(server->fallback_data, stream);
    else
        http_respond_text(stream, 404, "Not Found\n");
    check(stream->ended || stream->events);
}
