#include "bench/etcd_channel.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bench/report.h"
#include "tls/user.h"

#define DEFAULT_ENDPOINT "127.0.0.1:2379"

static struct tls_credentials *credentials; /* NULL: no TLS */

struct etcd_channel *etcd_channel_new(struct connection *connection, grpc_complete complete) {
    struct etcd_channel *channel = xcalloc(1, sizeof *channel);

    channel->connection = connection;
    channel->grpc = grpc_connection_new("etcd", complete, channel);
    if (credentials)
        channel->tls = tls_new(credentials, &(struct tls_options){.role = TLS_DIALS_ETCD});
    return channel;
}

void etcd_channel_free(void *data) {
    struct etcd_channel *channel = data;

    grpc_connection_free(channel->grpc);
    tls_free(channel->tls);
    buffer_deinit(&channel->received);
    buffer_deinit(&channel->unsent);
    free(channel);
}

int etcd_channel_receive(void *data, const uint8_t *input, size_t size) {
    struct etcd_channel *channel = data;

    if (!channel->tls)
        return grpc_receive(channel->grpc, input, size);
    channel->received.size = 0;
    if (tls_receive(channel->tls, input, size, &channel->received) != TLS_GOES_ON)
        return -EPROTO;
    return grpc_receive(channel->grpc, channel->received.data, channel->received.size);
}

int etcd_channel_flush(void *data) {
    struct etcd_channel *channel = data;
    struct buffer *output = connection_output(channel->connection), *sealed;
    int r = grpc_flush(channel->grpc, channel->tls ? &channel->unsent : output);

    if (r < 0 || !channel->tls)
        return r;
    if (tls_is_open(channel->tls)) {
        tls_seal(channel->tls, channel->unsent.data, channel->unsent.size);
        channel->unsent.size = 0;
    }
    sealed = tls_output(channel->tls);
    buffer_append(output, sealed->data, sealed->size);
    sealed->size = 0;
    return 0;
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

        if (tls_credentials_load_for_etcd(&credentials, &paths, &failure) != 0) {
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
    tls_credentials_free(credentials);
    return status;
}
