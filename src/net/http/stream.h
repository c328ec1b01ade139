/*
 * stream: one request and its response, in either version of HTTP.
 *
 * A handler may use a stream until it calls http_respond(), http_end() or http_abort(), or until it
 * gets aborted(). Events come from the loop, never from within these functions. Output is written
 * at the end of the loop's turn.
 */
#pragma once

#include "base/memory.h"
#include "base/shared_bytes.h"

struct account;
struct connection;
struct http_client; /* a connection */
struct http_stream;
struct port_claimant;

/* Lists of fields end with a NULL name. Names are static and in lower case; values are copied. */
struct http_field {
    const char *name, *value;
};

/* The callbacks of a stream's handler. All but aborted() may be NULL. */
struct http_stream_events {
    void (*body)(void *data, struct bytes piece);
    void (*body_end)(void *data);
    /* The stream can send again after a lack of output space, or http_wake() was called. */
    void (*ready)(void *data);
    /* The time set with http_set_timeout() has passed. */
    void (*timed_out)(void *data);
    /* The server is draining, or no longer trusts the client. The handler should end an open-ended
     * response. */
    void (*draining)(void *data);
    /* The stream's account exceeds its share of memory. The handler should end the response, unless
     * the request is being executed. If this callback is NULL, the server refuses the request
     * itself. */
    void (*evicted)(void *data);
    /* The client is gone or has cancelled the request, or the server is closing. */
    void (*aborted)(void *data);
};

void http_stream_attach(struct http_stream *stream, const struct http_stream_events *events,
                        void *data);
/* Requests a timed_out() event after `milliseconds`. Replaces an earlier timeout. */
void http_set_timeout(struct http_stream *stream, uint64_t milliseconds);
void http_wake(struct http_stream *stream);

/* ---- the request ---- */

const char *http_request_method(const struct http_stream *stream);
/* Returns the path without the query. It is not percent-decoded. */
const char *http_request_path(const struct http_stream *stream);
/* Whether the query has NAME=VALUE. With a NULL value, whether it has NAME at all. */
bool http_query_has(const struct http_stream *stream, const char *name, const char *value);
/* The first header with this lower-case name, or NULL. */
const char *http_request_header(const struct http_stream *stream, const char *name);
bool http_is_version_2(const struct http_stream *stream);

/* Pauses or resumes receiving the body. Data that the client was already allowed to send still
 * arrives. */
void http_set_paused(struct http_stream *stream, bool paused);
/* Lets the client send this many bytes without waiting for the server. */
void http_expect(struct http_stream *stream, size_t size);
/* While `awaited` is set, the client must send the body within HTTP_REQUEST_TIMEOUT_MS, plus time
 * for each byte that it sends. `awaited` is set on a new stream, and cleared when the body ends. */
void http_await_body(struct http_stream *stream, bool awaited);

/* ---- memory ---- */

#define HTTP_OUT_OF_MEMORY \
    "This client's requests exceed their share of the node's memory; try again later."

/* Reports how much memory the handler holds for the stream. That memory is counted until the
 * handler stops using the stream. */
void http_set_held(struct http_stream *stream, size_t size);
/* Charges the stream's memory to the account called `name` (see account_get()). Returns that
 * account, which lasts as long as the stream. */
struct account *http_set_account(struct http_stream *stream, const char *name);
/* Whether the stream's account holds so much memory that the request must be refused instead of
 * executed. */
bool http_is_out_of_memory(const struct http_stream *stream);

/* ---- the response ---- */

/* Sends a complete response. The body is copied. */
void http_respond(struct http_stream *stream, unsigned status, const char *content_type,
                  struct bytes body);
void http_respond_text(struct http_stream *stream, unsigned status, const char *text);
void http_respond_with(struct http_stream *stream, unsigned status, const struct http_field *fields,
                       struct bytes body);
/* Responds with 405. `allowed` lists the methods. */
void http_refuse_method(struct http_stream *stream, const char *allowed);
/* Returns the reason phrase of a status, such as "Not Found". */
const char *http_status_text(unsigned status);

/* Starts a response of unknown length. */
void http_begin(struct http_stream *stream, unsigned status, const struct http_field *fields);
/* Adds `size` bytes to the response, as one chunk in HTTP/1.1. `size` must not be 0. Returns a
 * pointer to the new space, which the caller must fill at once. */
uint8_t *http_append(struct http_stream *stream, size_t size);
/* The same for bytes that go to many streams. Unless they are few, HTTP/2 keeps a reference to
 * them instead of a copy. */
void http_append_shared(struct http_stream *stream, struct shared_bytes *shared);
/* Whether the handler may produce more output now. If not, it gets a ready() event later. */
bool http_has_capacity(struct http_stream *stream);
/* Returns how many bytes wait to be sent ahead of any new output of this stream. */
size_t http_unsent(const struct http_stream *stream);
/* Ends the response. `trailers` may be NULL, and only HTTP/2 sends them. */
void http_end(struct http_stream *stream, const struct http_field *trailers);
/* Ends the response so that the client sees that it is incomplete. */
void http_abort(struct http_stream *stream);
/* The request changes keys, so its response need not overtake the events; see connection_hurry().
 */
void http_note_write(struct http_stream *stream);
/* An expendable stream of HTTP/2 is aborted when its connection needs room for new ones. */
void http_set_expendable(struct http_stream *stream, bool is_expendable);

/* ---- the connection ---- */

struct http_client *http_stream_client(const struct http_stream *stream);
struct connection *http_client_connection(struct http_client *client);
/* Returns the URL of the proxy through which the client is connected (proto/proxy_greeting.h), or
 * NULL. */
const char *http_client_proxy_url(const struct http_client *client);
/* Whether the client is connected to a server from http_server_new_on(). */
bool http_client_is_adopted(const struct http_client *client);
/* Whether the connection is a candidate, which still has to claim a slot (net/port.h). */
bool http_needs_slot(const struct http_stream *stream);
/* Claims a slot for a connection that is a candidate (net/port.h). Call it before
 * http_stream_attach(). If the connection gets no slot, refuses the request and returns false. */
bool http_claim_slot(struct http_stream *stream, const struct port_claimant *claimant);
/* Whether the client's unread output is small enough for it to get another response. Output that
 * open-ended responses have queued does not count. */
bool http_client_has_capacity(struct http_client *client);
/* Attaches `data` to the connection. `release` is called when the connection ends, after all its
 * streams have ended. */
void http_client_set_data(struct http_client *client, void *data, void (*release)(void *data));
void *http_client_data(const struct http_client *client);
