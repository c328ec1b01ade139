/*
 * http: a server for HTTP/1.1 and HTTP/2 on one port, with limits on what a client can consume. It
 * never interprets a body. It may use base, net, tls, libuv, libnghttp2 and http-parser.
 *
 * server: the listener and its routes. stream.h has the requests and responses.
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
    unsigned max_streams;      /* on one connection; 0: HTTP_STREAMS_MAX */
    struct secure_rules rules; /* all zero: no TLS. The credentials remain the caller's */
};

/* Must respond, or call http_stream_attach() and respond later. */
typedef void (*http_handler)(void *data, struct http_stream *stream);

/* Must respond at once. The request had no effect, and its headers may be incomplete. */
typedef void (*http_refuser)(struct http_stream *stream, unsigned status, const char *text);

/* Returns 0, or an error code with a failure that names the address and the reason. */
int http_server_open(struct http_server **ret, const struct http_server_options *options,
                     struct failure *failure);
/* Serves GET, HEAD and OPTIONS for exactly this path (static). A request body is discarded. */
void http_server_add_page(struct http_server *server, const char *path, http_handler handler,
                          void *data);
/* Takes the requests for all other paths as soon as their headers arrive. The default is 404. */
void http_server_set_fallback(struct http_server *server, http_handler handler, void *data);
/* Replaces the plain text with which the server refuses a request by itself. */
void http_server_set_refuser(struct http_server *server, http_refuser refuser);

/* While `refuses`, new connections with HTTP/1 are closed without a response. */
void http_server_refuse_http1(struct http_server *server, bool refuses);
/* While `refuses`, connections with HTTP/2 are closed, new ones before the server's preface. */
void http_server_refuse_http2(struct http_server *server, bool refuses);

/* Must call connection_take_over(), or leave the connection to be closed. */
typedef void (*http_successor)(void *data, struct connection *connection, struct bytes input);
/* Passes connections whose first byte is 0 to `successor`. A raftkv frame starts with that byte,
 * and an HTTP request never does. */
void http_server_set_successor(struct http_server *server, http_successor successor, void *data);

/* Returns the server's port, for its number, limit, TLS rules and counters. */
struct port *http_server_port(struct http_server *server);

/* Accepts no more requests, and closes each connection once its responses are complete. */
void http_server_drain(struct http_server *server);
/* Whether a request that http_server_drain() has left running still has a response to send. */
bool http_server_is_responding(const struct http_server *server);
/* Aborts the remaining requests before it returns. Calls `closed` from the loop, after freeing the
 * server. */
void http_server_close(struct http_server *server, void (*closed)(void *data), void *data);
