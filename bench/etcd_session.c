#include "bench/etcd_session.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/grpc/grpc_tls.h"
#include "bench/report.h"
#include "tls/user.h"

#define DEFAULT_ENDPOINT "127.0.0.1:2379"

static SSL_CTX *tls_context; /* NULL: no TLS */

struct etcd_session *etcd_session_new(struct connection *connection, grpc_complete complete) {
    struct etcd_session *session = xcalloc(1, sizeof *session);

    session->connection = connection;
    session->grpc = grpc_session_new("etcd", complete, session);
    session->tls = tls_context ? grpc_tls_new(tls_context) : NULL;
    return session;
}

void etcd_session_free(void *data) {
    struct etcd_session *session = data;

    grpc_session_free(session->grpc);
    SSL_free(session->tls);
    buffer_deinit(&session->received);
    buffer_deinit(&session->unsent);
    free(session);
}

int etcd_session_receive(void *data, const uint8_t *input, size_t size) {
    struct etcd_session *session = data;
    int r;

    if (!session->tls)
        return grpc_receive(session->grpc, input, size);
    session->received.size = 0;
    r = grpc_tls_receive(session->tls, input, size, &session->received);
    return r < 0 ? r : grpc_receive(session->grpc, session->received.data, session->received.size);
}

int etcd_session_flush(void *data) {
    struct etcd_session *session = data;
    struct buffer *output = connection_output(session->connection);
    int r = grpc_flush(session->grpc, session->tls ? &session->unsent : output);

    return r < 0 || !session->tls ? r : grpc_tls_send(session->tls, &session->unsent, output);
}

int etcd_bench_main(const char *program, const struct protocol *protocol,
                    struct bench_options *options, int argc, char **argv) {
    const char *files = getenv("RAFTKV_TLS");
    int status, r;

    if (files && strcmp(files, TLS_OF_NOBODY) != 0) {
        _cleanup_free_ char *authority = xasprintf("%s/ca.crt", files);
        _cleanup_free_ char *certificate = xasprintf("%s/tls.crt", files);
        _cleanup_free_ char *key = xasprintf("%s/tls.key", files);
        const struct tls_files paths = {
            .certificate = certificate, .key = key, .authority = authority};
        struct failure failure;

        tls_context = grpc_tls_load(&paths, &failure);
        if (!tls_context) {
            fprintf(stderr, "%s: %s\n", program, failure.message);
            return 1;
        }
    }
    r = bench_options_parse(options, program, DEFAULT_ENDPOINT, false, argc, argv);
    if (r != 0)
        status = r < 0 ? 2 : 0;
    else
        status = bench_main(options, protocol);
    bench_options_deinit(options);
    SSL_CTX_free(tls_context);
    return status;
}
