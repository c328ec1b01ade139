/*
 * api/etcd/core: what the methods of all etcd services share: the caller's identity, native
 * requests, response headers and errors. It knows no particular method.
 *
 * A call ends with etcd_reply(), etcd_finish() or one of the etcd_fail functions, or from outside.
 * In each case its native request is cancelled, `release` runs, and the call is gone.
 */
#pragma once

#include "api/etcd/core/adapter.h"
#include "api/etcd/core/errors.h"
#include "api/etcd/core/messages.h"
#include "proto/requests.h"

struct etcd_call;

typedef void (*etcd_handler)(struct etcd_call *call);
/* The response is valid until this returns. */
typedef void (*etcd_done)(struct etcd_call *call, const Raftkv__V1__Response *response);
/* Receives a page of a list, like service_page. Must return false if it ends the call. */
typedef bool (*etcd_page)(struct etcd_call *call, const Raftkv__V1__ListResponse *page,
                          const struct kv_extent *extent);

struct etcd_call {
    struct etcd *etcd;
    struct rpc_call *rpc;
    const void *request; /* of the method's type; NULL for a bidirectional call */
    struct asker asker;  /* from the token or the client certificate */
    bool has_token;

    /* For the method; all start as NULL. */
    void *data;
    etcd_handler release;  /* frees `data`; must not use `rpc` */
    etcd_handler writable; /* runs when output space is available again */
    etcd_handler tick;     /* runs every ETCD_TICK_MS */

    /* Set once the call has changed something, so that no later error claims otherwise. */
    bool has_written;
    /* Set once a Lock or Campaign call has queued its key. After an error, the key may remain. */
    bool is_queued;
    /* Set once the call's revision has been accepted. Its reads may then use compacted history that
     * etcd_hold_revision() retains. */
    bool reads_held;

    /* Private. */
    struct list link; /* in etcd->calls */
    struct call *pending;
    etcd_done done;
    etcd_page page;
    bool takes_errors, pending_writes, pending_needs_leader, requires_leader;
    uint64_t leaderless_ms;
    struct kv_pin pin;
    size_t assembly_bytes;
    bool is_too_large; /* the response alone exceeds ETCD_ASSEMBLY_MAX */
    Etcd__ResponseHeader header;
};

/*
 * These define a row of a method table for rpc_server_add(). That function must be given the
 * `struct etcd` as its context. The last arguments are the JSON paths, or NULL. For example:
 *   ETCD_UNARY("/etcdserverpb.KV/Put", put_request, handle_put, "kv/put")
 */
#define ETCD_UNARY(...) ETCD_METHOD(RPC_UNARY, __VA_ARGS__)
#define ETCD_SERVER_STREAM(...) ETCD_METHOD(RPC_SERVER_STREAM, __VA_ARGS__)
#define ETCD_METHOD(kind_, path_, type, handler, ...) \
    {                                                 \
        .path = (path_),                              \
        .json_paths = {__VA_ARGS__},                  \
        .kind = (kind_),                              \
        .request = &etcd__##type##__descriptor,       \
        .detail = &(const etcd_handler){handler},     \
        .message = etcd_call_dispatch,                \
        .writable = etcd_call_writable,               \
        .cancelled = etcd_call_cancelled,             \
    }
/* A row for a method that is answered with Unimplemented and this text. */
#define ETCD_UNIMPLEMENTED(path_, text, ...) \
    {                                        \
        .path = (path_),                     \
        .json_paths = {__VA_ARGS__},         \
        .request = &etcd__empty__descriptor, \
        .detail = (text),                    \
        .message = etcd_call_refuse,         \
    }

/* The gate that the rows of ETCD_METHOD() need; see rpc_server_set_gate(). */
extern const struct rpc_gate etcd_gate;
/* The callbacks of the rows from ETCD_METHOD() and ETCD_UNIMPLEMENTED(). */
void etcd_call_dispatch(struct rpc_call *rpc, const ProtobufCMessage *request);
void etcd_call_refuse(struct rpc_call *rpc, const ProtobufCMessage *request);
void etcd_call_writable(struct rpc_call *rpc);
void etcd_call_cancelled(struct rpc_call *rpc);
/* Creates the call in the open() hook of a bidirectional method. Returns NULL if it has refused the
 * call. */
struct etcd_call *etcd_call_open(struct rpc_call *rpc);

/* Zeroed memory that lasts until the call ends. */
void *etcd_alloc(struct etcd_call *call, size_t size);
/* Reserves `size` bytes for assembling a response from several native responses. Returns false if
 * the total of all calls would exceed ETCD_ASSEMBLY_MAX. The call can then end with
 * etcd_fail_assembly(). */
bool etcd_reserve(struct etcd_call *call, size_t size);
/* Releases all memory that the call has reserved. Ending the call does so too. */
void etcd_unreserve(struct etcd_call *call);
/* Retains this revision and later ones until the call ends, as service_pin() does. */
void etcd_hold_revision(struct etcd_call *call, uint64_t revision);

/*
 * Submits a copy of the request on behalf of the caller. A call may have only one in flight. The
 * timeout defaults to ETCD_TIMEOUT_MS. `done` may run before this returns, so do not use the call
 * afterwards. An error ends the call, and `done` is not called.
 */
void etcd_submit(struct etcd_call *call, const Raftkv__V1__Request *request, etcd_done done);
/* Like etcd_submit(), but `done` also gets errors. */
void etcd_try(struct etcd_call *call, const Raftkv__V1__Request *request, etcd_done done);
/* Like etcd_try(), but does not copy the request. The body must lie in rpc_arena(), and may point
 * into call->request. */
void etcd_try_in_place(struct etcd_call *call, const Raftkv__V1__Request *request, etcd_done done);

/* Makes etcd_list() deliver all pages of a list; the fields are as in struct service_stream. A
 * paused stream continues when the call is writable again. */
struct etcd_list_stream {
    uint64_t limit;
    kv_item_size item_size;
    etcd_page page;
};
/* Like etcd_submit(), for a list request with the timeout ETCD_LONG_TIMEOUT_MS. `stream` may be
 * NULL. Otherwise stream->page gets all pages but the last, and `done` gets the last page. */
void etcd_list(struct etcd_call *call, Raftkv__V1__ListRequest *list,
               const struct etcd_list_stream *stream, etcd_done done);
/* Cancels the native request that is in flight, if there is one. */
void etcd_cancel(struct etcd_call *call);

/* Returns a new watcher with one native watch; see watcher_options. `send` may run before this
 * returns. Free the watcher before the call ends. */
struct watcher *etcd_start_watcher(struct etcd_call *call, Raftkv__V1__WatchRequest *request,
                                   service_reply send, bool (*takes)(void *data), void *data);

/* Returns a response header with `revision`, or with etcd_revision() if `revision` is 0. Each call
 * has only one header, so the next use of this function overwrites it. */
Etcd__ResponseHeader *etcd_header(struct etcd_call *call, uint64_t revision);

void etcd_reply(struct etcd_call *call, const ProtobufCMessage *response);
/* Replies with a HeaderResponse. */
void etcd_reply_header(struct etcd_call *call, uint64_t revision);
/* Calls rpc_begin_pieces(), or ends the call and returns false if the message is too large. */
bool etcd_begin_pieces(struct etcd_call *call, uint64_t size);
/* Ends a stream successfully. */
void etcd_finish(struct etcd_call *call);
void etcd_fail(struct etcd_call *call, enum rpc_code code, const char *text);
/* Fails with the code and text that etcd's clients expect for this error. */
void etcd_fail_native(struct etcd_call *call, const Raftkv__V1__Error *error);
/* Returns a copy of `text`, which is etcd's text for the error. If a permission is missing, and the
 * client can take a longer text, the copy also says which. The caller frees it. */
char *etcd_explain(const struct etcd_call *call, const Raftkv__V1__Error *error, const char *text);
void etcd_fail_assembly(struct etcd_call *call);
