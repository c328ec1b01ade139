/*
 * hot_path: fixed work on the path of a request, for counting its instructions (test_cost.py).
 * Three whole nodes run in this process and in virtual time, without threads and waiting, so the
 * same program does the same work each time. It prints the number of requests of each work.
 *
 *   hot_path WORK...     puts | gets | pages | etcd-puts | etcd-gets | etcd-pages
 *                        | few-puts | few-etcd-puts
 *
 * $LOG_WRITES is the leader's LogWrites=.
 */
#include <stdlib.h>

#include "kv.pb-c.h"
#include "proto/bytes.h"
#include "service/keys/write_log.h"
#include "tests/cost/etcd_calls.h"
#include "tests/support/as_root.h"
#include "tests/support/worlds/node_world.h"

enum {
    NODES = 3,
    CLIENTS = 64, /* requests that are under way at the same time */
    KEYS = 2048,
    VALUE_SIZE = 256,
    PAGE_KEYS = 20,
    MERGED_MS = 1500 /* this long after the last put, all keys are in the files */
};

static uint8_t value[VALUE_SIZE] = {1};
static unsigned answers;

/* Encodes the response, as a client port would. */
static void count_answer(void *data, const Raftkv__V1__Response *response) {
    size_t size;

    (void)data;
    assert_null(response->error);
    free(pack(&response->base, 0, &size));
    answers++;
}

static bool all_answered(void) {
    return answers == CLIENTS;
}

/* Encodes and decodes the request, as if a client had sent it, and passes it to the leader. */
static void ask(const Raftkv__V1__Request *request) {
    ProtobufCMessage *unpacked = NULL;
    const char *reason = "";
    size_t size;
    _cleanup_free_ uint8_t *data = pack(&request->base, 0, &size);

    assert_int_equal(unpack(&raftkv__v1__request__descriptor, data, size, &unpack_client_limits,
                            &unpacked, &reason),
                     0);
    handle_as_root(node_service(world_node(world_leader())), (Raftkv__V1__Request *)unpacked,
                   count_answer, NULL);
}

static void name_key(char key[static 32], unsigned number) {
    snprintf(key, 32, "config/service/%08u", number * 2654435761U % KEYS);
}

static void ask_put(unsigned number) {
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    Raftkv__V1__PutRequest put = RAFTKV__V1__PUT_REQUEST__INIT;
    char key[32];

    name_key(key, number);
    put.key = bytes_field_of(key);
    put.value = (ProtobufCBinaryData){sizeof value, value};
    request.body_case = RAFTKV__V1__REQUEST__BODY_PUT;
    request.put = &put;
    ask(&request);
}

static void ask_get(unsigned number) {
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    Raftkv__V1__GetRequest get = RAFTKV__V1__GET_REQUEST__INIT;
    char key[32];

    name_key(key, number);
    get.key = bytes_field_of(key);
    request.body_case = RAFTKV__V1__REQUEST__BODY_GET;
    request.get = &get;
    ask(&request);
}

static void ask_page(unsigned number) {
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    Raftkv__V1__ListRequest list = RAFTKV__V1__LIST_REQUEST__INIT;
    char key[32];

    name_key(key, number);
    list.from = bytes_field_of(key);
    list.limit = PAGE_KEYS;
    request.body_case = RAFTKV__V1__REQUEST__BODY_LIST;
    request.list = &list;
    ask(&request);
}

static void call_put(unsigned number) {
    Etcd__PutRequest put = ETCD__PUT_REQUEST__INIT;
    char key[32];

    name_key(key, number);
    put.key = bytes_field_of(key);
    put.value = (ProtobufCBinaryData){sizeof value, value};
    etcd_calls_start("/etcdserverpb.KV/Put", &put.base, 0);
}

static void call_range(unsigned number, const char *end, int64_t limit) {
    Etcd__RangeRequest range = ETCD__RANGE_REQUEST__INIT;
    char key[32];

    name_key(key, number);
    range.key = bytes_field_of(key);
    range.range_end = bytes_field_of(end);
    range.limit = limit;
    etcd_calls_start("/etcdserverpb.KV/Range", &range.base, VALUE_SIZE);
}

static void call_get(unsigned number) {
    call_range(number, "", 0);
}

/* Requests a page through the etcd port. Unlike a native list, this also counts the keys up to the
 * end of the range. */
static void call_page(unsigned number) {
    call_range(number, "config/service0", PAGE_KEYS);
}

static void await_answers(void) {
    node_flush(world_node(world_leader()));
    assert_true(world_run(all_answered, 30000));
    answers = 0;
}

struct work {
    const char *name;
    void (*start)(unsigned number);
    void (*await)(void);
    unsigned rounds; /* of CLIENTS requests each */
    bool writes;
};

static void do_work(const struct work *work, unsigned first) {
    for (unsigned round = 0; round < work->rounds; round++) {
        for (unsigned i = 0; i < CLIENTS; i++)
            work->start(first + round * CLIENTS + i);
        work->await();
    }
    if (work->writes)
        world_pass(MERGED_MS);
}

void counted_work(const struct work *work);

/* Instructions are counted within this function alone (--toggle-collect). */
__attribute__((noinline)) void counted_work(const struct work *work) {
    do_work(work, KEYS);
    printf("%u\n", work->rounds * CLIENTS);
}

static const struct work *find_work(const char *name) {
    static const struct work works[] = {
        {"puts", ask_put, await_answers, 160, true},
        {"gets", ask_get, await_answers, 32, false},
        {"pages", ask_page, await_answers, 32, false},
        {"etcd-puts", call_put, etcd_calls_await, 32, true},
        {"etcd-gets", call_get, etcd_calls_await, 32, false},
        {"etcd-pages", call_page, etcd_calls_await, 4, false},
        {"few-puts", ask_put, await_answers, 16, true},
        {"few-etcd-puts", call_put, etcd_calls_await, 8, true},
    };

    for (size_t i = 0; i < sizeof works / sizeof *works; i++)
        if (strcmp(name, works[i].name) == 0)
            return &works[i];
    fprintf(stderr, "hot_path: unknown work '%s'\n", name);
    exit(2);
}

int main(int argc, char *argv[]) {
    static const struct work all_keys = {"", ask_put, await_answers, KEYS / CLIENTS, true};

    world_has_default_sizes = true;
    world_start(NODES);
    service_set_logged_prefixes(node_service(world_node(world_leader())),
                                getenv("LOG_WRITES") ?: "");
    do_work(&all_keys, 0);
    etcd_calls_open();
    for (int i = 1; i < argc; i++)
        counted_work(find_work(argv[i]));
    etcd_calls_close();
    world_stop();
    return EXIT_SUCCESS;
}
