/* raftkv-bench with etcd's protocol: one client for both etcd and raftkv's etcd port. */
#include "bench/etcd_channel.h"
#include "proto/bytes.h"

static const char path_put[] = "/etcdserverpb.KV/Put";
static const char path_range[] = "/etcdserverpb.KV/Range";

/* A read that finds nothing succeeds in etcd; it counts as an error, as in raftkv. */
static unsigned check_range(const uint8_t *message, size_t size) {
    Etcd__RangeResponse *response;
    unsigned code;

    response = etcd__range_response__unpack(NULL, size, message);
    if (!response)
        return GRPC_NO_STATUS;
    code = response->n_kvs > 0 ? GRPC_OK : GRPC_NOT_FOUND;
    etcd__range_response__free_unpacked(response, NULL);
    return code;
}

static void complete(void *data, const char *path, unsigned client, unsigned code,
                     const uint8_t *message, size_t size) {
    struct etcd_channel *session = data;

    if (code == GRPC_OK && path == path_range)
        code = check_range(message, size);
    connection_complete(session->connection, client, code);
}

static void *session_new(struct connection *connection) {
    return etcd_channel_new(connection, complete);
}

static int submit(void *data, unsigned client, const struct operation *operation) {
    Etcd__RangeRequest range = ETCD__RANGE_REQUEST__INIT;
    Etcd__PutRequest put = ETCD__PUT_REQUEST__INIT;
    struct etcd_channel *session = data;

    range.key = put.key = bytes_field(operation->key, operation->key_size);
    range.serializable = operation->stale;
    put.value = bytes_field(operation->value, operation->value_size);
    return operation->get ? grpc_call(session->grpc, path_range, client, &range.base)
                          : grpc_call(session->grpc, path_put, client, &put.base);
}

int main(int argc, char **argv) {
    static const struct protocol protocol = {
        .error_name = grpc_code_name,
        .session_new = session_new,
        .session_free = etcd_channel_free,
        .submit = submit,
        .receive = etcd_channel_receive,
        .flush = etcd_channel_flush,
    };
    struct bench_options options;

    return etcd_bench_main("etcd-bench", &protocol, &options, argc, argv);
}
