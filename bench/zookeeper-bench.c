/*
 * raftkv-bench with ZooKeeper's protocol, so that all systems are measured by the same loop. A put
 * is a setData. If the node does not exist, it is created, with a value of zeros.
 *
 * Numbers are big-endian. Messages, strings and values start with their size in 32 bits.
 */
#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "bench/report.h"

enum { CREATE = 1, GET_DATA = 4, SET_DATA = 5 };
enum { NO_NODE = -101, ANY_VERSION = -1, ALL_PERMISSIONS = 31, PERSISTENT = 0 };
enum { SESSION_TIMEOUT_MS = 30000, PASSWORD_SIZE = 16 };
enum { NUMBER_SIZE = 4, REPLY_ERROR_AT = 12, REPLY_HEADER_SIZE = 16 };

struct session {
    struct connection *connection;
    struct buffer input, request;
    bool established;
};

static struct bench_options options;
static struct {
    char path[1 + WORKLOAD_KEY_SIZE + 1];
    int32_t type;
} calls[BENCH_CLIENTS_MAX];

static void add_number(struct buffer *buffer, int32_t number) {
    uint32_t encoded = htobe32((uint32_t)number);

    buffer_append(buffer, &encoded, sizeof encoded);
}

static void add_bytes(struct buffer *buffer, const void *data, size_t size) {
    add_number(buffer, (int32_t)size);
    buffer_append(buffer, data, size);
}

static void add_text(struct buffer *buffer, const char *text) {
    add_bytes(buffer, text, strlen(text));
}

static void add_zeros(struct buffer *buffer, size_t size) {
    memset(buffer_reserve(buffer, size), 0, size);
    buffer->size += size;
}

static int32_t number_at(const uint8_t *data) {
    uint32_t encoded;

    memcpy(&encoded, data, sizeof encoded);
    return (int32_t)be32toh(encoded);
}

static struct buffer *start_request(struct session *session, unsigned client, int32_t type) {
    calls[client].type = type;
    add_number(&session->request, (int32_t)client + 1); /* the reply repeats it */
    add_number(&session->request, type);
    add_text(&session->request, calls[client].path);
    return &session->request;
}

static void send_request(struct session *session) {
    add_bytes(connection_output(session->connection), session->request.data, session->request.size);
    session->request.size = 0;
}

static void *session_new(struct connection *connection) {
    struct session *session = xcalloc(1, sizeof *session);
    struct buffer *request = &session->request;

    session->connection = connection;
    add_number(request, 0);              /* the protocol version */
    add_zeros(request, sizeof(int64_t)); /* the last transaction seen */
    add_number(request, SESSION_TIMEOUT_MS);
    add_zeros(request, sizeof(int64_t)); /* no session to resume */
    add_number(request, PASSWORD_SIZE);
    add_zeros(request, PASSWORD_SIZE);
    add_zeros(request, 1); /* not read-only */
    send_request(session);
    return session;
}

static void session_free(void *data) {
    struct session *session = data;

    buffer_deinit(&session->input);
    buffer_deinit(&session->request);
    free(session);
}

static int submit(void *data, unsigned client, const struct operation *operation) {
    struct buffer *request;

    calls[client].path[0] = '/';
    memcpy(calls[client].path + 1, operation->key, WORKLOAD_KEY_SIZE);
    request = start_request(data, client, operation->get ? GET_DATA : SET_DATA);
    if (operation->get) {
        add_zeros(request, 1); /* no watch */
    } else {
        add_bytes(request, operation->value, operation->value_size);
        add_number(request, ANY_VERSION);
    }
    send_request(data);
    return 0;
}

static void create_node(struct session *session, unsigned client) {
    struct buffer *request = start_request(session, client, CREATE);

    add_number(request, (int32_t)options.value_size);
    add_zeros(request, options.value_size);
    add_number(request, 1); /* entries of the access list */
    add_number(request, ALL_PERMISSIONS);
    add_text(request, "world");
    add_text(request, "anyone");
    add_number(request, PERSISTENT);
    send_request(session);
}

static void handle_reply(struct session *session, const uint8_t *reply) {
    unsigned client = (unsigned)number_at(reply) - 1;
    int32_t error = number_at(reply + REPLY_ERROR_AT);

    if (client >= BENCH_CLIENTS_MAX)
        return;
    if (error == NO_NODE && calls[client].type == SET_DATA)
        create_node(session, client);
    else
        connection_complete(session->connection, client, error != 0);
}

static int receive(void *data, const uint8_t *received, size_t received_size) {
    struct session *session = data;
    struct buffer *input = &session->input;

    buffer_append(input, received, received_size);
    while (input->size >= NUMBER_SIZE) {
        int32_t size = number_at(input->data);

        if (size < REPLY_HEADER_SIZE)
            return -EPROTO;
        if (input->size - NUMBER_SIZE < (size_t)size)
            break;
        if (session->established)
            handle_reply(session, input->data + NUMBER_SIZE);
        session->established = true;
        buffer_consume(input, NUMBER_SIZE + (size_t)size);
    }
    return 0;
}

static const char *name_of(unsigned) {
    return "Failed";
}

int main(int argc, char **argv) {
    static const struct protocol protocol = {
        .error_name = name_of,
        .session_new = session_new,
        .session_free = session_free,
        .submit = submit,
        .receive = receive,
    };
    int r = bench_options_parse(&options, "zookeeper-bench", "127.0.0.1:2181", false, argc, argv);
    int status = r < 0 ? 2 : 0;

    if (r == 0)
        status = bench_main(&options, &protocol);
    bench_options_deinit(&options);
    return status;
}
