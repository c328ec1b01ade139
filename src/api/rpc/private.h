/* The structures that the files of this folder share. */
#pragma once

#include <stdio.h>

#include "api/rpc/json.h"
#include "api/rpc/rpc.h"
#include "base/histogram.h"
#include "service/core/clients.h"

/* A connection that has made a call. */
struct rpc_client {
    struct http_client *http;
    struct service *service;
    struct service_client listed;
    struct asker latest; /* only for the list of clients */
    struct asker asker;
    struct flow flow;
    size_t reserved;     /* bytes of the large requests that were admitted */
    struct list waiting; /* calls whose large requests have not been admitted yet */
    void *data;
    void (*release)(void *data);
};

enum { RPC_CODE_COUNT = RPC_UNAUTHENTICATED + 1 };

/* A method of a server, and the counts of its calls. */
struct rpc_served {
    struct rpc_served *next;
    const struct rpc_method *method;
    void *context;
    uint64_t started, ended[RPC_CODE_COUNT];
    struct histogram *latency; /* in microseconds; NULL until a unary call has ended */
};

struct rpc_routes {
    struct rpc_route *sorted;
    size_t count;
};

struct rpc_server {
    struct rpc_served *methods;
    struct rpc_routes grpc, json;
    const struct rpc_gate *gate;
    struct service *service;
    bool plain_passwords;
    uint32_t size_limit; /* of a gRPC message; 0: RPC_MESSAGE_SIZE_MAX */
};

enum { RPC_CALL_SIZE = 1120 }; /* bytes per call, including arena space for a small request */

struct rpc_call {
    const struct rpc_method *method;
    struct rpc_served *served;
    const struct rpc_encoding *encoding;
    const struct rpc_gate *gate; /* NULL once check_upload() has run for this call */
    struct account *account;
    struct rpc_client *client;
    struct http_stream *stream; /* NULL once the call has ended */
    void *data;
    uint32_t size_limit; /* that of the server */
    uint64_t timeout_ms;
    uint64_t begun_ns;
    bool started;        /* the method has been called */
    bool open_ended;     /* see rpc_set_open_ended() */
    bool in_event;       /* an event is being delivered, so the call must not be freed yet */
    unsigned references; /* to the call's memory; one is held until the call ends */

    struct buffer input;
    struct json_scanner scanner;
    size_t expected; /* size of the next request, if it was announced */
    size_t reserved; /* its part of client->reserved */
    struct list waiting_link;
    size_t turn_bytes;     /* the size of the request that waits for its turn, or is executed */
    struct list turn_link; /* in account->waiting */
    bool input_ended, input_done, paused;

    bool responding, wants_capacity, in_pieces;
    bool has_wrong_size; /* the pieces do not add up to what was announced */
    size_t piece_bytes_left;
    struct json_writer writer;

    struct arena arena;
    _Alignas(16) uint8_t arena_memory[]; /* for the arena */
};

/* gRPC or JSON. */
struct rpc_encoding {
    /*
     * Decodes the request at the front of `input` into the arena, and consumes it. The request may
     * point into the input. Returns NULL if the request is incomplete. If it is invalid, also
     * returns NULL, and sets `error`.
     */
    ProtobufCMessage *(*take)(struct rpc_call *call, struct bytes *input, struct arena *arena,
                              struct rpc_error *error);
    /* For a call with a single request: examines the part of the request that has arrived. */
    void (*preview)(struct rpc_call *call, struct bytes input, struct rpc_error *error);
    /* For a call with a single request: returns the size of the complete request. For a compressed
     * request, that is the inflated size. */
    size_t (*measure)(struct bytes input);
    void (*send)(struct rpc_call *call, const ProtobufCMessage *message);
    /* Sends the last message and ends the response. */
    void (*reply)(struct rpc_call *call, const ProtobufCMessage *message);
    void (*begin_pieces)(struct rpc_call *call, size_t size);
    void (*send_piece)(struct rpc_call *call, const ProtobufCMessage *piece, bool last);
    void (*enter_field)(struct rpc_call *call, const ProtobufCFieldDescriptor *field, size_t size);
    void (*leave_field)(struct rpc_call *call, const ProtobufCFieldDescriptor *field); /* or NULL */
    void (*end)(struct rpc_call *call, enum rpc_code code, const char *text);
};

extern const struct rpc_encoding grpc_encoding, gateway_encoding;

#define rpc_error_set(error, error_code, ...) \
    ((error)->code = (error_code), (void)snprintf((error)->text, sizeof(error)->text, __VA_ARGS__))

/* grpc.c: sends a response that has only a status. */
void grpc_refuse(struct http_stream *stream, enum rpc_code code, const char *text);
/* grpc.c: parses a grpc-timeout into milliseconds, at least 1. Returns 0 if the text is invalid. */
uint64_t grpc_parse_timeout(const char *text);
/* gateway.c: sends an error as the whole response. */
void gateway_refuse(struct http_stream *stream, enum rpc_code code, const char *text);
/* gateway.c: like gateway_refuse(), but with this HTTP status instead of the code's. */
void gateway_refuse_with(struct http_stream *stream, unsigned status, enum rpc_code code,
                         const char *text);

/* client.c: returns the connection's rpc_client, which its first call creates. */
struct rpc_client *rpc_client_get(struct http_client *http, struct service *service,
                                  bool plain_passwords);
/* client.c: whether the call may receive its expected request now. If not, the call is woken
 * later. */
bool rpc_client_admit(struct rpc_call *call);
/* client.c: releases the call's reservation, once its request is no longer held or expected. */
void rpc_client_release(struct rpc_call *call);

/* turns.c: whether a large request of this size may be executed now. If not, the call is woken
 * later. */
bool rpc_take_turn(struct rpc_call *call, size_t size);
/* turns.c: ends the call's turn, or its wait for one. Its stream must still exist. */
void rpc_end_turn(struct rpc_call *call);

/* call.c */
struct rpc_call *rpc_call_new(struct rpc_client *client, struct http_stream *stream,
                              const struct rpc_encoding *encoding, struct rpc_served *served);
/* call.c: counts the call's outcome and releases it. */
void rpc_call_end(struct rpc_call *call, enum rpc_code code);
/* call.c: detaches the call from its stream, and frees it unless an event is being delivered. */
void rpc_call_release(struct rpc_call *call);

/* receive.c: starts to read the requests of a new call. */
void rpc_call_start(struct rpc_call *call, const struct rpc_gate *gate);
