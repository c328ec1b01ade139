#include "bench/raftkv_protocol.h"

#include "base/limits.h"
#include "library/raftkv.h"

/* One of the engine's clients, whose operation is under way. */
struct caller {
    struct session *session;
    unsigned number;
};

struct session {
    struct connection *connection;
    struct raftkv_client *client;
    struct caller callers[BENCH_CLIENTS_MAX]; /* by their numbers; most are never touched */
};

static void *open_session(struct connection *connection, const char *endpoints, int *ret_fd) {
    struct session *session = xcalloc(1, sizeof *session);

    if (raftkv_client_new(&session->client, endpoints) < 0) {
        free(session);
        return NULL;
    }
    raftkv_client_set_follow_members(session->client, false);
    session->connection = connection;
    *ret_fd = raftkv_client_descriptor(session->client);
    return session;
}

static void session_free(void *data) {
    struct session *session = data;

    raftkv_client_free(session->client);
    free(session);
}

static void on_answer(void *data, const struct raftkv_answer *answer) {
    const struct raftkv_failure *failure = raftkv_answer_failure(answer);
    const struct caller *caller = data;

    connection_complete(caller->session->connection, caller->number,
                        failure ? (unsigned)failure->code : 0);
}

static int submit(void *data, unsigned client, const struct operation *operation) {
    struct session *session = data;
    struct raftkv_bytes key = raftkv_bytes(operation->key, operation->key_size);
    struct raftkv_request *request;

    session->callers[client] = (struct caller){.session = session, .number = client};
    if (operation->get)
        request = raftkv_get(key);
    else
        request = raftkv_put(key, raftkv_bytes(operation->value, operation->value_size));
    if (operation->get && operation->stale)
        raftkv_request_set_flags(request, RAFTKV_STALE);
    if (!operation->get && operation->ttl_ms > 0)
        raftkv_request_set_ttl(request, operation->ttl_ms);
    raftkv_call_async(session->client, request, on_answer, &session->callers[client]);
    return 0;
}

static int process(void *data) {
    const struct session *session = data;

    return raftkv_client_process(session->client);
}

static const char *name_of(unsigned code) {
    return raftkv_error_name((int)code);
}

const struct protocol raftkv_protocol = {
    .error_name = name_of,
    .open = open_session,
    .process = process,
    .session_free = session_free,
    .submit = submit,
};
