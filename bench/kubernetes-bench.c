/*
 * The requests of a Kubernetes API server. Each put is a transaction that compares the key's modify
 * revision, and is repeated after a conflict. The keys are divided among 100 watches, which also
 * receive previous values. Each second, a tenth of the keys is listed in pages at one revision.
 * Every second list is followed by a compaction up to the revision that was current at the previous
 * compaction.
 */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "bench/etcd_channel.h"
#include "proto/bytes.h"

enum { WATCHES = 100, LIST_PARTS = 10, PAGE_KEYS = 500, LIST_INTERVAL_NS = 1000 * 1000 * 1000 };
enum range_kind { ALL_REVISIONS, PAGE };

static const char path_txn[] = "/etcdserverpb.KV/Txn";
static const char path_range[] = "/etcdserverpb.KV/Range";
static const char path_compact[] = "/etcdserverpb.KV/Compact";
static const char path_watch[] = "/etcdserverpb.Watch/Watch";

static struct bench_options options;
static int64_t *revisions; /* the last known modify revision of each key */
static struct update {
    uint32_t key;
    struct buffer value; /* starts with the time of the write */
} updates[BENCH_CLIENTS_MAX];
static struct {
    unsigned count;
    uint64_t due; /* UINT64_MAX while a list is in progress */
    uint32_t end;
    int64_t revision, compact_to;
} lists;

struct key {
    char text[WORKLOAD_KEY_SIZE + 1];
};

static ProtobufCBinaryData format_key(struct key *key, uint32_t number) {
    snprintf(key->text, sizeof key->text, "key-%010u", number);
    return bytes_field(key->text, WORKLOAD_KEY_SIZE);
}

static uint32_t parse_key(const uint8_t *key, size_t size) {
    uint32_t number = 0;

    for (size_t i = strlen("key-"); i < size; i++)
        number = number * 10 + (uint32_t)(key[i] - '0');
    return number % options.keys;
}

static uint32_t boundary(unsigned part, unsigned parts) {
    return (uint32_t)((uint64_t)options.keys * part / parts);
}

/* ---- updates ---- */

static int send_update(struct etcd_channel *channel, unsigned client) {
    Etcd__RequestOp success = ETCD__REQUEST_OP__INIT, failure = ETCD__REQUEST_OP__INIT;
    Etcd__RangeRequest get = ETCD__RANGE_REQUEST__INIT;
    Etcd__PutRequest put = ETCD__PUT_REQUEST__INIT;
    Etcd__TxnRequest txn = ETCD__TXN_REQUEST__INIT;
    Etcd__Compare compare = ETCD__COMPARE__INIT;
    const struct update *update = &updates[client];
    struct key key;

    compare.key = put.key = get.key = format_key(&key, update->key);
    compare.target = ETCD__COMPARE__COMPARE_TARGET__MOD;
    compare.operand_case = ETCD__COMPARE__OPERAND_MOD_REVISION;
    compare.mod_revision = revisions[update->key];
    put.value = bytes_field(update->value.data, update->value.size);
    success.request_case = ETCD__REQUEST_OP__REQUEST_REQUEST_PUT;
    success.request_put = &put;
    failure.request_case = ETCD__REQUEST_OP__REQUEST_REQUEST_RANGE;
    failure.request_range = &get;
    txn.n_compare = txn.n_success = txn.n_failure = 1;
    txn.compare = (Etcd__Compare *[]){&compare};
    txn.success = (Etcd__RequestOp *[]){&success};
    txn.failure = (Etcd__RequestOp *[]){&failure};
    return grpc_call(channel->grpc, path_txn, client, &txn.base);
}

static void on_update(struct etcd_channel *channel, unsigned client, struct bytes message) {
    Etcd__TxnResponse *response = etcd__txn_response__unpack(NULL, message.size, message.data);

    check(response && response->header && response->n_responses == 1);
    if (response->succeeded) {
        revisions[updates[client].key] = response->header->revision;
        connection_complete(channel->connection, client, GRPC_OK);
    } else {
        const Etcd__RangeResponse *found = response->responses[0]->response_range;

        revisions[updates[client].key] = found->n_kvs > 0 ? found->kvs[0]->mod_revision : 0;
        check(send_update(channel, client) == 0);
    }
    etcd__txn_response__free_unpacked(response, NULL);
}

/* ---- lists and compaction ---- */

static void send_range(struct etcd_channel *channel, enum range_kind kind, uint32_t first) {
    Etcd__RangeRequest range = ETCD__RANGE_REQUEST__INIT;
    struct key from, to;

    range.key = format_key(&from, first);
    range.range_end = format_key(&to, kind == PAGE ? lists.end : options.keys);
    range.keys_only = kind == ALL_REVISIONS;
    range.limit = kind == PAGE ? PAGE_KEYS : 0;
    range.revision = lists.revision;
    check(grpc_call(channel->grpc, path_range, kind, &range.base) == 0);
}

static void start_list(struct etcd_channel *channel) {
    unsigned part = lists.count++ % LIST_PARTS;

    lists.due = UINT64_MAX;
    lists.revision = 0;
    lists.end = boundary(part + 1, LIST_PARTS);
    send_range(channel, PAGE, boundary(part, LIST_PARTS));
}

static void finish_list(struct etcd_channel *channel) {
    Etcd__CompactionRequest compaction = ETCD__COMPACTION_REQUEST__INIT;

    lists.due = (engine_now() / LIST_INTERVAL_NS + 1) * LIST_INTERVAL_NS;
    if (lists.count % 2 == 0)
        return;
    compaction.revision = lists.compact_to;
    lists.compact_to = lists.revision;
    if (compaction.revision > 0)
        check(grpc_call(channel->grpc, path_compact, 0, &compaction.base) == 0);
}

static void on_range(struct etcd_channel *channel, enum range_kind kind, struct bytes message) {
    Etcd__RangeResponse *response = etcd__range_response__unpack(NULL, message.size, message.data);
    uint32_t key = 0;

    check(response && response->header);
    for (size_t i = 0; i < response->n_kvs; i++) {
        key = parse_key(response->kvs[i]->key.data, response->kvs[i]->key.len);
        if (response->kvs[i]->mod_revision > revisions[key])
            revisions[key] = response->kvs[i]->mod_revision;
    }
    if (kind == PAGE && lists.revision == 0)
        lists.revision = response->header->revision;
    if (kind == PAGE && response->more)
        send_range(channel, PAGE, key + 1);
    else if (kind == PAGE)
        finish_list(channel);
    etcd__range_response__free_unpacked(response, NULL);
}

/* ---- watches ---- */

static void start_watch(struct etcd_channel *channel, unsigned number) {
    Etcd__WatchCreateRequest create = ETCD__WATCH_CREATE_REQUEST__INIT;
    Etcd__WatchRequest request = ETCD__WATCH_REQUEST__INIT;
    struct key from, to;

    create.key = format_key(&from, boundary(number, WATCHES));
    create.range_end = format_key(&to, boundary(number + 1, WATCHES));
    create.prev_kv = true;
    request.request_case = ETCD__WATCH_REQUEST__REQUEST_CREATE_REQUEST;
    request.create_request = &create;
    check(grpc_stream(channel->grpc, path_watch, number, &request.base) == 0);
}

static void on_events(struct etcd_channel *channel, struct bytes message) {
    Etcd__WatchResponse *response = etcd__watch_response__unpack(NULL, message.size, message.data);

    check(response);
    if (response->canceled)
        connection_count_error(channel->connection, GRPC_NO_STATUS);
    for (size_t i = 0; i < response->n_events; i++) {
        const Etcd__Event *event = response->events[i];
        uint64_t started;

        if (event->kv->value.len < sizeof started || (event->kv->version > 1 && !event->prev_kv)) {
            connection_count_error(channel->connection, GRPC_NOT_FOUND);
            continue;
        }
        memcpy(&started, event->kv->value.data, sizeof started);
        connection_event(channel->connection, started);
    }
    etcd__watch_response__free_unpacked(response, NULL);
}

/* ---- the protocol ---- */

static void complete(void *data, const char *path, unsigned client, unsigned code,
                     const uint8_t *message, size_t size) {
    struct etcd_channel *channel = data;

    if (code != GRPC_OK && path == path_txn)
        connection_complete(channel->connection, client, code);
    else if (code != GRPC_OK)
        connection_count_error(channel->connection, code);
    else if (path == path_txn)
        on_update(channel, client, (struct bytes){message, size});
    else if (path == path_range)
        on_range(channel, client, (struct bytes){message, size});
    else if (path == path_watch)
        on_events(channel, (struct bytes){message, size});
}

static void *channel_new(struct connection *connection) {
    struct etcd_channel *channel = etcd_channel_new(connection, complete);

    if (!revisions) {
        revisions = xcalloc(options.keys, sizeof *revisions);
        send_range(channel, ALL_REVISIONS, 0);
    }
    for (unsigned i = 0; i < WATCHES; i++)
        if (connection_has_task(connection, i))
            start_watch(channel, i);
    return channel;
}

static int submit(void *data, unsigned client, const struct operation *operation) {
    struct update *update = &updates[client];
    uint64_t now = engine_now();

    if (now >= lists.due)
        start_list(data);
    update->key = parse_key(operation->key, operation->key_size);
    update->value.size = 0;
    buffer_append(&update->value, &now, sizeof now);
    if (operation->value_size > sizeof now)
        buffer_append(&update->value, operation->value, operation->value_size - sizeof now);
    return send_update(data, client);
}

int main(int argc, char **argv) {
    static const struct protocol protocol = {
        .error_name = grpc_code_name,
        .session_new = channel_new,
        .session_free = etcd_channel_free,
        .submit = submit,
        .receive = etcd_channel_receive,
        .flush = etcd_channel_flush,
    };

    return etcd_bench_main("kubernetes-bench", &protocol, &options, argc, argv);
}
