/* The structures that the files of this folder share. */
#pragma once

#include "base/arena.h"
#include "base/complaints.h"
#include "base/list.h"
#include "net/http/limits.h"
#include "net/http/recycler.h"
#include "net/http/server.h"
#include "net/origin.h"

struct http_page;
struct http_header;

struct http_server {
    struct port *port; /* `own_port`, or that of http_server_new_on() */
    struct port own_port;
    const char *name;
    struct http_page *pages;
    size_t page_count;
    http_handler fallback;
    void *fallback_data;
    http_refuser refuser;     /* NULL to send refusals as plain text */
    http_successor successor; /* may be NULL */
    void *successor_data;
    unsigned max_streams; /* 0: HTTP_STREAMS_MAX */
    bool refuses_http1, refuses_http2, declines_proxies;

    struct list clients; /* the clients that have not ended */
    struct list timed;   /* streams that have `timeout_at` or `request_due` set */
    struct deadline client_review, stream_review;
    uint64_t request_timeout_ms, stall_timeout_ms, idle_timeout_ms;
    struct complaints complaints;
    struct recycler recycler;
    const char *refusal; /* why requests are refused; set once the server is draining */
    uint64_t draining_since;
    void (*closed)(void *data); /* set once the server is closing */
    void *closed_data;
};

struct http_client {
    struct connection connection;
    struct http_server *server;
    struct list link; /* in server->clients */
    struct port_slot slot;
    /* NULL until the version has been detected from the first bytes, and again after the connection
     * has ended. */
    const struct http_protocol *protocol;
    void *state; /* the private state of `protocol` */
    size_t preface_matched;
    struct origin_check *origin; /* the origin check that first_input waits for; NULL: none */
    struct buffer first_input;
    bool origin_checked;
    /* From the greeting of a proxy; NULL: there was none. first_input collects the greeting. */
    char *proxy_url;
    struct list streams;
    struct list waiting;    /* streams that wait for a ready() event */
    struct list expendable; /* see http_set_expendable(); the oldest is first */
    size_t complete_unsent; /* bytes queued in streams that have ended */
    size_t streams_open, pages_open;
    bool established; /* a request or an HTTP/2 frame has arrived */
    bool input_ended;
    uint64_t idle_since;
    uint64_t close_at;   /* when to close an untrusted connection; 0: never */
    const char *refusal; /* why no further requests are served; static */
    /* The account of the latest stream, cached to save a lookup for the next stream. */
    struct account *account;
    void *data;
    void (*release)(void *data);
};

struct http_stream {
    struct http_client *client;
    struct list link, waiting_link, timed_link, expendable_link;
    const struct http_stream_events *events; /* NULL if no handler is attached */
    void *data;

    const char *method, *path, *query;
    struct http_header *headers, **last_header;
    size_t header_bytes, discarded_bytes;
    size_t own_memory, handler_memory;
    struct holder holder;             /* counts the sum of own_memory and handler_memory */
    uint64_t timeout_at, request_due; /* 0: none */
    bool dispatched, is_page, request_done, paused, woken;
    bool begun, ended;
    bool writes;      /* see http_note_write() */
    bool has_replied; /* to its latest input; further output is not urgent */
    bool failed;      /* the request or the response was aborted */
    /* The stream was in flight when its connection began to drain, and is allowed to complete. */
    bool awaited;

    /* HTTP/2 only. */
    int32_t id;
    bool reset;
    bool unprocessed;      /* a reset of this stream tells the client that it may retry */
    uint64_t received;     /* bytes of the body */
    size_t unacknowledged; /* bytes received while paused */
    /* The output that waits for the client's window. */
    struct output_block *first_block, *last_block;
    size_t queued;         /* the bytes in those blocks */
    uint64_t output_moved; /* when the queue last shrank or was empty */
    struct http_field *trailers;

    struct arena arena;
    _Alignas(16) uint8_t arena_memory[]; /* for the arena */
};

enum { HTTP_FIELDS_MAX = 6 }; /* in the headers or the trailers of a response */
constexpr size_t HTTP_LENGTH_UNKNOWN = SIZE_MAX;

/* The operations of one version of HTTP. Only receive() and flush() cause stream events. */
struct http_protocol {
    unsigned version;
    void (*start)(struct http_client *client);
    void (*stop)(struct http_client *client);
    void (*receive)(struct http_client *client, struct bytes input);
    /* Moves output to the connection until it has `limit` bytes pending. Returns false when nothing
     * more will be sent. */
    bool (*flush)(struct http_client *client, size_t limit);
    /* optional; called after client->refusal has been set. */
    void (*refuse_more)(struct http_client *client);

    void (*begin)(struct http_stream *stream, unsigned status, const struct http_field *fields,
                  size_t length);
    uint8_t *(*append)(struct http_stream *stream, size_t size);
    void (*end)(struct http_stream *stream, const struct http_field *trailers);
    /* share(), abort() and open_window() are optional. */
    void (*share)(struct http_stream *stream, struct shared_bytes *shared);
    void (*abort)(struct http_stream *stream);
    void (*open_window)(struct http_stream *stream, size_t size);
};

extern const struct http_protocol http1_protocol, http2_protocol;

static inline uint64_t http_now(const struct http_server *server) {
    return uv_now(server->port->network.loop);
}

static inline size_t http_queued(const struct http_stream *stream) {
    return stream->queued;
}

/* ---- client.c ---- */

void http_client_accept(struct http_server *server);
/* Implements port_events.turn_away(). */
void http_client_turn_away(struct port_slot *slot);
/* Serves no further requests on the connection. The reason is static. */
void http_client_drain(struct http_client *client, const char *reason);
bool http_client_is_responding(const struct http_client *client);
/* Sends what is ready, aborts the rest, and closes. */
void http_client_finish(struct http_client *client);

/* ---- close.c ---- */

void http_log_closed(struct http_client *client, const char *reason);
void http_close_now(struct http_client *client);
/* Closes once the client has read the pending output. */
void http_close_when_read(struct http_client *client);
/* These implement holder.evict(). */
bool http_stream_evict(struct holder *holder);
bool http_client_evict(struct holder *holder);

/* ---- memory.c ---- */

/* Sets `*counted`, which is the stream's own_memory or handler_memory, to `size`. */
void http_count_memory(struct http_stream *stream, size_t *counted, size_t size);

/* ---- route.c ---- */

/* Passes a request whose headers are complete to its handler. */
void http_dispatch(struct http_stream *stream);

/* ---- request.c ---- */

struct http_stream *http_stream_new(struct http_client *client);
void http_stream_free(struct http_stream *stream);
/* Adds a request header, which may be :method or :path. Headers beyond the limit are only
 * counted. */
void http_stream_add_header(struct http_stream *stream, struct bytes name, struct bytes value);
void http_stream_receive(struct http_stream *stream, struct bytes piece);
void http_stream_receive_end(struct http_stream *stream);

/* ---- response.c ---- */

/* Responds with an error that comes from the server itself, not from a handler. `text` must not
 * contain a newline. */
void http_refuse(struct http_stream *stream, unsigned status, const char *text);
/* Detaches the stream's handler, if there is one, and calls the handler's aborted(). */
void http_stream_cancel(struct http_stream *stream);
/* Calls http_stream_cancel(), and responds with an error. If the response has already begun, aborts
 * the response instead. */
void http_stream_fail(struct http_stream *stream, unsigned status, const char *text);
/* Delivers the ready() events that are due. */
void http_wake_streams(struct http_client *client);
