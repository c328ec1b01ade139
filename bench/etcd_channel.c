#include "bench/etcd_channel.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/grpc/grpc_tls.h"
#include "bench/report.h"
#include "tls/user.h"

#define DEFAULT_ENDPOINT "127.0.0.1:2379"

static SSL_CTX *tls_context; /* NULL: no TLS */

struct etcd_channel *etcd_channel_new(struct connection *connection, grpc_complete complete) {
    struct etcd_channel *channel = xcalloc(1, sizeof *channel);

    channel->connection = connection;
    channel->grpc = grpc_connection_new("etcd", complete, channel);
    channel->tls = tls_context ? grpc_tls_new(tls_context) : NULL;
    return channel;
}

void etcd_channel_free(void *data) {
    struct etcd_channel *channel = data;

    grpc_connection_free(channel->grpc);
    SSL_free(channel->tls);
    buffer_deinit(&channel->received);
    buffer_deinit(&channel->unsent);
    free(channel);
}

int etcd_channel_receive(void *data, const uint8_t *input, size_t size) {
    struct etcd_channel *channel = data;
    int r;

    if (!channel->tls)
        return grpc_receive(channel->grpc, input, size);
    channel->received.size = 0;
    r = grpc_tls_receive(channel->tls, input, size, &channel->received);
    return r < 0 ? r : grpc_receive(channel->grpc, channel->received.data, channel->received.size);
}

int etcd_channel_flush(void *data) {
    struct etcd_channel *channel = data;
    struct buffer *output = connection_output(channel->connection);
    int r = grpc_flush(channel->grpc, channel->tls ? &channel->unsent : output);

    return r < 0 || !channel->tls ? r : grpc_tls_send(channel->tls, &channel->unsent, output);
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
