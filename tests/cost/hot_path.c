/*
 * hot_path: fixed work on the path of a request, for counting its instructions (test_cost.py).
 * Three whole nodes run in this process and in virtual time, without threads, sockets and waiting,
 * so the same program does the same work each time.
 *
 *   hot_path WORK     puts | gets | pages
 */
#include <stdlib.h>

#include "tests/support/as_root.h"
#include "proto/bytes.h"
#include "tests/support/worlds/node_world.h"

enum {
    NODES = 3,
    CLIENTS = 64, /* requests that are under way at the same time */
    KEYS = 2048,
    VALUE_SIZE = 256,
    MERGED_MS = 1500 /* after the last put, all are in the files */
};

static unsigned answers;

/* Encodes the answer, as a door does. */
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

/* From the bytes that a client sent to the service. */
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
    static const uint8_t value[VALUE_SIZE] = {1};
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    Raftkv__V1__PutRequest put = RAFTKV__V1__PUT_REQUEST__INIT;
    char key[32];

    name_key(key, number);
    put.key = bytes_field_of(key);
    put.value = (ProtobufCBinaryData){sizeof value, (uint8_t *)(uintptr_t)value};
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
    list.limit = 20;
    request.body_case = RAFTKV__V1__REQUEST__BODY_LIST;
    request.list = &list;
    ask(&request);
}

static void do_work(void (*work)(unsigned number), unsigned first, unsigned rounds) {
    for (unsigned round = 0; round < rounds; round++) {
        answers = 0;
        for (unsigned i = 0; i < CLIENTS; i++)
            work(first + round * CLIENTS + i);
        node_flush(world_node(world_leader()));
        assert_true(world_run(all_answered, 30000));
    }
}

void counted_work(void (*work)(unsigned number), unsigned rounds);

/* Instructions are counted within this function alone (--toggle-collect). */
__attribute__((noinline)) void counted_work(void (*work)(unsigned number), unsigned rounds) {
    do_work(work, KEYS, rounds);
    if (work == ask_put)
        world_pass(MERGED_MS);
}

int main(int argc, char *argv[]) {
    static const struct {
        const char *name;
        void (*work)(unsigned number);
        unsigned rounds; /* that are counted, of CLIENTS requests each */
    } works[] = {{"puts", ask_put, 160}, {"gets", ask_get, 32}, {"pages", ask_page, 32}};

    for (size_t i = 0; i < sizeof works / sizeof *works && argc == 2; i++) {
        if (strcmp(argv[1], works[i].name) != 0)
            continue;
        world_has_default_sizes = true;
        world_start(NODES);
        do_work(ask_put, 0, KEYS / CLIENTS); /* all keys are there */
        world_pass(MERGED_MS);
        counted_work(works[i].work, works[i].rounds);
        world_stop();
        printf("%u\n", works[i].rounds * CLIENTS);
        return EXIT_SUCCESS;
    }
    fprintf(stderr, "Usage: hot_path puts | gets | pages\n");
    return 2;
}
