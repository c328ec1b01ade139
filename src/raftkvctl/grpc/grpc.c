#include "raftkvctl/grpc/grpc.h"

#include <endian.h>
#include <errno.h>
#include <nghttp2/nghttp2.h>
#include <stdcountof.h>
#include <string.h>

#include "base/check.h"
#include "base/without_const.h"

enum {
    PREFIX_SIZE = 5, /* of a message: the compression flag and a 4-byte length */
    STREAM_WINDOW = 8 * 1024 * 1024,
    CONNECTION_WINDOW = 64 * 1024 * 1024,
};

/* A finished call is kept for reuse, with its buffers. */
struct call {
    struct call *next_free, *next;
    const char *path;
    unsigned client;
    unsigned code;
    struct buffer request, response, error;
    size_t sent;
    bool streams;
};

struct grpc_connection {
    nghttp2_session *http;
    char *authority;
    grpc_complete complete;
    void *data;
    struct call *calls; /* a list of all calls, whether in flight or finished */
    struct call *free;
};

static ssize_t read_request(nghttp2_session *, int32_t, uint8_t *target, size_t capacity,
                            uint32_t *flags, nghttp2_data_source *source, void *) {
    struct call *call = source->ptr;
    size_t size = call->request.size - call->sent;

    if (size == 0)
        return NGHTTP2_ERR_DEFERRED;
    if (size > capacity)
        size = capacity;
    memcpy(target, call->request.data + call->sent, size);
    call->sent += size;
    if (call->sent == call->request.size && !call->streams)
        *flags |= NGHTTP2_DATA_FLAG_EOF;
    return (ssize_t)size;
}

static int on_header(nghttp2_session *http, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_size, const uint8_t *value, size_t value_size, uint8_t, void *) {
    struct call *call = nghttp2_session_get_stream_user_data(http, frame->hd.stream_id);
    unsigned code = 0;

    if (call && call->error.size == 0 && strcmp((const char *)name, "grpc-message") == 0)
        buffer_append(&call->error, value, value_size);
    if (!call || name_size != strlen("grpc-status") || memcmp(name, "grpc-status", name_size) != 0)
        return 0;
    for (size_t i = 0; i < value_size && i < 3; i++)
        code = code * 10 + (unsigned)(value[i] - '0');
    call->code = code < GRPC_CODES ? code : GRPC_NO_STATUS;
    return 0;
}

static uint32_t message_size(const uint8_t *prefix) {
    uint32_t size;

    memcpy(&size, prefix + 1, sizeof size);
    return be32toh(size);
}

static void deliver_messages(struct grpc_connection *connection, struct call *call) {
    struct buffer *input = &call->response;
    size_t at = 0;

    while (input->size - at >= PREFIX_SIZE) {
        uint32_t size = message_size(input->data + at);

        if (input->size - at - PREFIX_SIZE < size)
            break;
        connection->complete(connection->data, call->path, call->client, GRPC_OK,
                             input->data + at + PREFIX_SIZE, size);
        at += PREFIX_SIZE + size;
    }
    input->size -= at;
    if (at > 0)
        memmove(input->data, input->data + at, input->size);
}

static int on_data(nghttp2_session *http, uint8_t, int32_t stream, const uint8_t *bytes,
                   size_t size, void *data) {
    struct call *call = nghttp2_session_get_stream_user_data(http, stream);

    if (call)
        buffer_append(&call->response, bytes, size);
    if (call && call->streams)
        deliver_messages(data, call);
    return 0;
}

static bool has_one_message(const struct buffer *input) {
    return input->size >= PREFIX_SIZE && input->data[0] == 0 &&
           message_size(input->data) == input->size - PREFIX_SIZE;
}

static int on_stream_close(nghttp2_session *http, int32_t stream, uint32_t error, void *data) {
    struct grpc_connection *connection = data;
    struct call *call = nghttp2_session_get_stream_user_data(http, stream);
    const uint8_t *message = NULL;
    size_t size = 0;

    if (!call)
        return 0;
    if (call->code == GRPC_NO_STATUS && error == NGHTTP2_REFUSED_STREAM)
        call->code = GRPC_UNAVAILABLE;
    if ((call->streams || !has_one_message(&call->response)) && call->code == GRPC_OK)
        call->code = GRPC_NO_STATUS;
    if (call->code != GRPC_OK) {
        message = call->error.data;
        size = call->error.size;
    } else {
        message = call->response.data + PREFIX_SIZE;
        size = call->response.size - PREFIX_SIZE;
    }
    /* Release the call only afterwards: it holds the message, and the callback may start a call. */
    connection->complete(connection->data, call->path, call->client, call->code, message, size);
    call->next_free = connection->free;
    connection->free = call;
    return 0;
}

struct grpc_connection *grpc_connection_new(const char *authority, grpc_complete complete,
                                            void *data) {
    struct grpc_connection *connection = xcalloc(1, sizeof *connection);
    nghttp2_session_callbacks *callbacks;
    const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_ENABLE_PUSH, 0},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, STREAM_WINDOW},
    };

    connection->authority = xstrdup(authority);
    connection->complete = complete;
    connection->data = data;
    check(nghttp2_session_callbacks_new(&callbacks) == 0);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_close);
    check(nghttp2_session_client_new(&connection->http, callbacks, connection) == 0);
    nghttp2_session_callbacks_del(callbacks);
    check(nghttp2_submit_settings(connection->http, NGHTTP2_FLAG_NONE, settings, 2) == 0);
    check(nghttp2_session_set_local_window_size(connection->http, NGHTTP2_FLAG_NONE, 0,
                                                CONNECTION_WINDOW) == 0);
    return connection;
}

struct grpc_connection *grpc_connection_free(struct grpc_connection *connection) {
    if (!connection)
        return NULL;
    nghttp2_session_del(connection->http);
    while (connection->calls) {
        struct call *call = connection->calls;

        connection->calls = call->next;
        buffer_deinit(&call->request);
        buffer_deinit(&call->response);
        buffer_deinit(&call->error);
        free(call);
    }
    free(connection->authority);
    free(connection);
    return NULL;
}

static struct call *prepare(struct grpc_connection *connection, const char *path, unsigned client,
                            const ProtobufCMessage *request) {
    size_t size = protobuf_c_message_get_packed_size(request);
    struct call *call = connection->free;
    uint8_t *frame;

    if (call) {
        connection->free = call->next_free;
    } else {
        call = xcalloc(1, sizeof *call);
        call->next = connection->calls;
        connection->calls = call;
    }
    call->path = path;
    call->client = client;
    call->code = GRPC_NO_STATUS;
    call->sent = 0;
    call->error.size = 0;
    call->response.size = 0;
    call->request.size = 0;
    frame = buffer_reserve(&call->request, PREFIX_SIZE + size);
    frame[0] = 0;
    frame[1] = (uint8_t)(size >> 24);
    frame[2] = (uint8_t)(size >> 16);
    frame[3] = (uint8_t)(size >> 8);
    frame[4] = (uint8_t)size;
    call->request.size = PREFIX_SIZE + size;
    protobuf_c_message_pack(request, frame + PREFIX_SIZE);
    return call;
}

static nghttp2_nv header(const char *name, const char *value) {
    return (nghttp2_nv){
        .name = without_const(name),
        .value = without_const(value),
        .namelen = strlen(name),
        .valuelen = strlen(value),
        .flags = NGHTTP2_NV_FLAG_NO_COPY_NAME | NGHTTP2_NV_FLAG_NO_COPY_VALUE,
    };
}

static int submit(struct grpc_connection *connection, struct call *call, bool streams) {
    const nghttp2_nv headers[] = {
        header(":method", "POST"),
        header(":scheme", "http"),
        header(":path", call->path),
        header(":authority", connection->authority),
        header("content-type", "application/grpc"),
        header("te", "trailers"),
    };
    const size_t count = countof(headers);
    const nghttp2_data_provider provider = {.source.ptr = call, .read_callback = read_request};
    int32_t stream;

    call->streams = streams;
    stream = nghttp2_submit_request(connection->http, NULL, headers, count, &provider, call);
    return stream < 0 ? -EPROTO : 0;
}

int grpc_call(struct grpc_connection *connection, const char *path, unsigned client,
              const ProtobufCMessage *request) {
    return submit(connection, prepare(connection, path, client, request), false);
}

int grpc_stream(struct grpc_connection *connection, const char *path, unsigned client,
                const ProtobufCMessage *request) {
    return submit(connection, prepare(connection, path, client, request), true);
}

int grpc_receive(struct grpc_connection *connection, const uint8_t *data, size_t size) {
    return nghttp2_session_mem_recv(connection->http, data, size) < 0 ? -EPROTO : 0;
}

int grpc_flush(struct grpc_connection *connection, struct buffer *output) {
    for (;;) {
        const uint8_t *data;
        ssize_t size = nghttp2_session_mem_send(connection->http, &data);

        if (size < 0)
            return -EPROTO;
        if (size == 0)
            break;
        buffer_append(output, data, (size_t)size);
    }
    /* After a GOAWAY there is nothing left to do on this connection. */
    if (!nghttp2_session_want_read(connection->http) &&
        !nghttp2_session_want_write(connection->http))
        return -ECONNRESET;
    return 0;
}

const char *grpc_code_name(unsigned code) {
    static const char *const names[GRPC_CODES] = {
        "Ok",
        "Cancelled",
        "Unknown",
        "InvalidArgument",
        "DeadlineExceeded",
        "NotFound",
        "AlreadyExists",
        "PermissionDenied",
        "ResourceExhausted",
        "FailedPrecondition",
        "Aborted",
        "OutOfRange",
        "Unimplemented",
        "Internal",
        "Unavailable",
        "DataLoss",
        "Unauthenticated",
    };

    return code < GRPC_CODES ? names[code] : "NoStatus";
}
