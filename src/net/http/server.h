/*
 * http: a server for HTTP/1.1 and HTTP/2 on one port, with limits on what a client can consume. It
 * never interprets a body. It may use base, net, tls, libuv, libnghttp2 and the library of
 * parser.h.
 *
 * server: the listener and its routes. stream.h has the requests and responses.
 *
 * An idle connection has no buffers for input, output or TLS records. OpenSSL and libnghttp2 hold
 * most of its memory, and neither has a documented way to free that while the connection is open.
 */
#pragma once

#include <uv.h>

#include "base/error.h"
#include "net/http/stream.h"
#include "net/port.h"

struct http_server;

struct http_server_options {
    uv_loop_t *loop;
    const char *name;   /* for the journal, such as "metrics"; static */
    const char *listen; /* HOST:PORT; port 0 picks a free one */
    bool starts_held;   /* see listen_sockets.held */
    unsigned max_connections;
    unsigned max_streams; /* on one connection; 0: HTTP_STREAMS_MAX */
    /* All zero for no TLS; the caller keeps ownership of the credentials. */
    struct secure_rules rules;
};

/* Handles a request. A handler must respond, or call http_stream_attach() and respond later. */
typedef void (*http_handler)(void *data, struct http_stream *stream);

/* Sends the error response for a request that the server refuses. It must respond at once. The
 * request had no effect, and its headers may be incomplete. */
typedef void (*http_refuser)(struct http_stream *stream, unsigned status, const char *text);

/* Returns 0, or an error code with a failure that names the address and the reason. */
[[nodiscard]] int http_server_open(struct http_server **ret,
                                   const struct http_server_options *options,
                                   struct failure *failure);
/* Creates a server for those connections of another protocol's port that turn out to speak HTTP.
 * They keep that port's TLS rules and limits. `name` and `max_streams` are as in
 * http_server_options. Instead of http_server_close(), call http_server_end_clients() before the
 * port closes, and http_server_free() after it has closed. */
struct http_server *http_server_new_on(struct port *port, const char *name, unsigned max_streams);
/* Takes over such a connection with its slot and its first input; see connection_take_over(). */
void http_server_adopt(struct http_server *server, struct connection *from, struct port_slot *slot,
                       struct bytes input);
/* Aborts the remaining requests, and closes all connections. */
void http_server_end_clients(struct http_server *server);
/* Takes NULL; returns NULL. */
struct http_server *http_server_free(struct http_server *server);

/* Adds a page: `handler` serves GET, HEAD and OPTIONS for exactly `path`, which must be a static
 * string. A request body is discarded. */
void http_server_add_page(struct http_server *server, const char *path, http_handler handler,
                          void *data);
/* Sets the handler for all other paths. It gets each request as soon as the headers have arrived.
 * Without such a handler, those paths get a 404. */
void http_server_set_fallback(struct http_server *server, http_handler handler, void *data);
/* Sets the function that responds when the server itself refuses a request. By default, such
 * responses are plain text. */
void http_server_set_refuser(struct http_server *server, http_refuser refuser);

/* While `refuses` is set, new connections with HTTP/1 are closed without a response. */
void http_server_refuse_http1(struct http_server *server, bool refuses);
/* While `refuses` is set, connections with HTTP/2 are closed. New ones are closed before the server
 * sends its preface. */
void http_server_refuse_http2(struct http_server *server, bool refuses);
/* While `declines` is set, the connections of proxies are drained, and new ones are sent to another
 * node (proto/proxy_greeting.h). */
void http_server_decline_proxies(struct http_server *server, bool declines);

/* Receives a connection that does not speak HTTP. Unless the function calls connection_take_over(),
 * the connection is closed afterwards. */
typedef void (*http_successor)(void *data, struct connection *connection, struct bytes input);
/* Passes connections whose first byte is 0 to `successor`. A raftkv frame starts with that byte,
 * and an HTTP request never does. */
void http_server_set_successor(struct http_server *server, http_successor successor, void *data);

/* Returns the server's port, for its number, limit, TLS rules and counters. */
struct port *http_server_port(struct http_server *server);

/* Accepts no more requests, and closes each connection once its responses are complete. */
void http_server_drain(struct http_server *server);
/* Whether any request that was allowed to continue after http_server_drain() still has a response
 * to send. */
bool http_server_is_responding(const struct http_server *server);
/* Closes the server. The remaining requests are aborted before this function returns. `closed` is
 * called later from the loop, after the server has been freed. */
void http_server_close(struct http_server *server, void (*closed)(void *data), void *data);
