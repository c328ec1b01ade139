/*
 * api/rpc: remote procedure calls with protobuf messages, carried as gRPC or as JSON over HTTP. A
 * method is written once and works with both. This folder knows no particular method and never
 * submits a request. It may use base, proto, metrics, net, http, service, json-c and zlib.
 *
 * A method may use a call until it ends it with rpc_reply(), rpc_finish() or rpc_fail(), or until
 * its cancelled() returns. Callbacks come from the loop, never from within these functions, so all
 * of them are safe to use in the service's callbacks.
 *
 * Add a method with rpc_server_add(). Its JSON form follows from the protobuf descriptors.
 *
 * The service reads a put or transaction directly from the memory of the RPC call, without copying
 * it. That memory may therefore have to stay allocated after the call's HTTP stream has closed.
 *
 * A response that is too large for memory is sent in pieces. A gRPC message starts with its length,
 * so the method must compute the total length before it sends the first piece.
 */
#pragma once

#include <protobuf-c/protobuf-c.h>

#include "base/arena.h"
#include "net/http/server.h"
#include "service/service.h"

/* gRPC's status codes. */
enum rpc_code {
    RPC_OK,
    RPC_CANCELLED,
    RPC_UNKNOWN,
    RPC_INVALID_ARGUMENT,
    RPC_DEADLINE_EXCEEDED,
    RPC_NOT_FOUND,
    RPC_ALREADY_EXISTS,
    RPC_PERMISSION_DENIED,
    RPC_RESOURCE_EXHAUSTED,
    RPC_FAILED_PRECONDITION,
    RPC_ABORTED,
    RPC_OUT_OF_RANGE,
    RPC_UNIMPLEMENTED,
    RPC_INTERNAL,
    RPC_UNAVAILABLE,
    RPC_DATA_LOSS,
    RPC_UNAUTHENTICATED,
};

enum rpc_kind { RPC_UNARY, RPC_SERVER_STREAM, RPC_BIDIRECTIONAL };
enum { RPC_JSON_PATHS_MAX = 2 };

struct rpc_server;
struct rpc_call;
struct statistics;

struct rpc_error {
    enum rpc_code code;
    char text[256];
};

struct rpc_method {
    const char *path;                           /* "/etcdserverpb.KV/Range" */
    const char *json_paths[RPC_JSON_PATHS_MAX]; /* "kv/range", under /v3/ and /v3beta/ */
    enum rpc_kind kind;
    const ProtobufCMessageDescriptor *request;
    const void *detail; /* for callbacks that several methods share */

    /* Bidirectional only, optional: the call has started, and no request has been delivered. */
    void (*open)(struct rpc_call *call);
    /* Delivers a request. It is valid until the call ends, but in a bidirectional call only until
     * this callback returns. */
    void (*message)(struct rpc_call *call, const ProtobufCMessage *request);
    /* Bidirectional only, optional: no more requests follow. The call stays open. */
    void (*half_closed)(struct rpc_call *call);
    /* Optional: the call can send again after a lack of output space. */
    void (*writable)(struct rpc_call *call);
    /*
     * The call has ended for an outside reason: the client cancelled it, left or sent an invalid
     * message, its deadline passed, or the server is stopping. Release its data; do not send. Only
     * comes after open() or message(). May be NULL if the method keeps nothing.
     */
    void (*cancelled)(struct rpc_call *call);
};

/* How the server identifies the caller from the headers. */
struct rpc_gate {
    /* Runs before any callback of the method. Returns a name for http_set_account(). */
    const char *(*identify)(struct rpc_call *call);
    /* Runs after identify(), on a port that keeps some connection slots in reserve (net/port.h).
     * Returns the caller who claims such a slot. */
    struct port_claimant (*claimant)(struct rpc_call *call);
    /* Sets `error` if the caller is not allowed to send requests above RPC_SMALL_SIZE_MAX. */
    void (*check_upload)(struct rpc_call *call, struct rpc_error *error);
};

/* ---- the server ---- */

/* Creates a server, which becomes the fallback handler of `http`. With `plain_passwords`, callers
 * may send passwords even on connections that others could read: asker.exposed is never set. */
struct rpc_server *rpc_server_new(struct http_server *http, struct service *service,
                                  bool plain_passwords);
/* Makes the server the fallback handler of a further HTTP server. */
void rpc_server_serve(struct rpc_server *server, struct http_server *http);
/* Adds a static table of methods. A method that is in no table is answered with Unimplemented, or
 * 404. */
void rpc_server_add(struct rpc_server *server, const struct rpc_method *methods, size_t count,
                    void *context);
/* Sets the gate, which must be static. Without a gate, all callers share one account. */
void rpc_server_set_gate(struct rpc_server *server, const struct rpc_gate *gate);
/* Limits the gRPC messages of later calls to `size` bytes. RPC_MESSAGE_SIZE_MAX always applies. */
void rpc_server_limit_messages(struct rpc_server *server, size_t size);
/* Adds the counts of each method's calls. */
void rpc_server_add_statistics(const struct rpc_server *server, struct statistics *statistics);
/* Call it after http_server_close(). Takes NULL; returns NULL. */
struct rpc_server *rpc_server_free(struct rpc_server *server);

/* ---- a call ---- */

const struct rpc_method *rpc_method(const struct rpc_call *call);
/* Returns the context that was passed to rpc_server_add(). */
void *rpc_context(const struct rpc_call *call);
/* Marks a unary call as one that may wait indefinitely. Like a stream, the call is then cancelled
 * when its connection is drained. */
void rpc_set_open_ended(struct rpc_call *call);
void rpc_set_data(struct rpc_call *call, void *data);
void *rpc_data(const struct rpc_call *call);
/* Memory that is freed when the call ends. The first few hundred bytes cost no allocation. */
struct arena *rpc_arena(struct rpc_call *call);
/* Keeps the request and the arena valid beyond the end of the call, until rpc_unref_memory(call).
 * Returns their size in bytes. */
size_t rpc_ref_memory(struct rpc_call *call);
void rpc_unref_memory(void *call);
/* Returns the metadata with this lower-case name, or NULL. With JSON, that is the header NAME or
 * Grpc-Metadata-NAME. */
const char *rpc_metadata(const struct rpc_call *call, const char *name);
/* Returns the client's grpc-timeout, rounded up, or 0 if there is none. The call is cancelled with
 * DeadlineExceeded one second after that timeout expires. */
uint64_t rpc_timeout_ms(const struct rpc_call *call);
bool rpc_is_json(const struct rpc_call *call);

/* Returns the caller's identity as far as the connection determines it: the address, the user in
 * the certificate, and whether others could read the connection. */
const struct asker *rpc_asker(const struct rpc_call *call);
/* The HTTP connection that carries the call. */
struct http_client *rpc_http_client(const struct rpc_call *call);
/* The connection's flow, for service_caller. It outlives the calls. */
struct flow *rpc_flow(struct rpc_call *call);
/* The connection's entry in the list of clients. It outlives the calls. */
struct service_client *rpc_service_client(struct rpc_call *call);
/* `release` is called when the connection ends, after all its calls. */
void rpc_set_connection_data(struct rpc_call *call, void *data, void (*release)(void *data));
void *rpc_connection_data(const struct rpc_call *call);

/* Bidirectional only: holds back message() and half_closed(), and slows the client down. Requests
 * are also held back while the client does not read its responses. */
void rpc_pause(struct rpc_call *call);
void rpc_resume(struct rpc_call *call);
/* Call it if the request changes keys; see http_note_write(). */
void rpc_note_write(struct rpc_call *call);
/* An expendable call is cancelled when its connection needs room for new ones. */
void rpc_set_expendable(struct rpc_call *call, bool is_expendable);

/* ---- responses; messages are encoded at once and remain the caller's ---- */

/* Sends the message and ends the call. */
void rpc_reply(struct rpc_call *call, const ProtobufCMessage *message);
/* Sends the message, even if the output is full. Check rpc_has_capacity() before producing messages
 * that are large or that the client has not requested. */
void rpc_send(struct rpc_call *call, const ProtobufCMessage *message);
/* Not for JSON: sends a message together with more of its fields, which are already encoded. */
void rpc_send_with(struct rpc_call *call, const ProtobufCMessage *message,
                   struct shared_bytes *fields);
bool rpc_has_capacity(struct rpc_call *call);
void rpc_finish(struct rpc_call *call);
void rpc_fail(struct rpc_call *call, enum rpc_code code, const char *text);

/*
 * Sends one large message in pieces, which are messages of its type. gRPC announces the length
 * first, so `size` must be the exact sum of the pieces' packed sizes, at most UINT32_MAX; JSON
 * ignores it. One repeated field may be spread over all pieces. Any other field may be set in
 * either the first or the last piece. rpc_fail() before the last piece aborts the response, and so
 * does rpc_finish() if the size was wrong.
 */
void rpc_begin_pieces(struct rpc_call *call, size_t size);
void rpc_send_piece(struct rpc_call *call, const ProtobufCMessage *piece, bool last);
/* Starts a nested message of `size` bytes in `field`. Call it only after the first piece. Until
 * rpc_leave_field(), all pieces and entered fields belong to the nested message, and no piece may
 * be `last`. The size of the enclosing message includes the field's tag and length. */
void rpc_enter_field(struct rpc_call *call, const ProtobufCFieldDescriptor *field, size_t size);
void rpc_leave_field(struct rpc_call *call, const ProtobufCFieldDescriptor *field);
