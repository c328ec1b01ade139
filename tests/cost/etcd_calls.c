#include "tests/cost/etcd_calls.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "api/etcd/etcd.h"
#include "raftkvctl/grpc/grpc.h"
#include "tests/support/worlds/node_world.h"

enum { TURNS_MAX = 10000 };

static uv_loop_t loop;
static struct http_server *http;
static struct rpc_server *rpc;
static struct etcd *etcd;
static struct grpc_connection *client;
static int client_socket;
static unsigned open_calls;

/* Replaces the C library's function with the world's virtual time, so that libuv's timers do not
 * depend on the speed of the machine. */
int clock_gettime(clockid_t clock, struct timespec *ret) {
    (void)clock;
    *ret = (struct timespec){(time_t)(world.now / 1000), (long)(world.now % 1000 * 1000000)};
    return 0;
}

static void on_complete(void *data, const char *path, unsigned response_min, unsigned code,
                        const uint8_t *message, size_t size) {
    (void)data, (void)path, (void)message;
    assert_int_equal(code, GRPC_OK);
    assert_true(size >= response_min);
    open_calls--;
}

/* The client's work. callgrind stops counting in functions with this prefix (test_cost.py). */
void uncounted_call(const char *path, const ProtobufCMessage *request, unsigned response_min);
void uncounted_exchange(void);

__attribute__((noinline)) void uncounted_call(const char *path, const ProtobufCMessage *request,
                                              unsigned response_min) {
    assert_int_equal(grpc_call(client, path, response_min, request), 0);
}

__attribute__((noinline)) void uncounted_exchange(void) {
    static uint8_t input[64 * 1024];
    static struct buffer output;
    ssize_t size;

    while ((size = recv(client_socket, input, sizeof input, MSG_DONTWAIT)) > 0)
        assert_int_equal(grpc_receive(client, input, (size_t)size), 0);
    output.size = 0;
    assert_int_equal(grpc_flush(client, &output), 0);
    if (output.size > 0)
        assert_int_equal(send(client_socket, output.data, output.size, 0), output.size);
}

static void connect_client(void) {
    const struct sockaddr_in address = {
        .sin_family = AF_INET,
        .sin_port = htons((uint16_t)http_server_port(http)->listener.port),
        .sin_addr.s_addr = htonl(INADDR_LOOPBACK),
    };

    client_socket = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(setsockopt(client_socket, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)),
                     0);
    assert_int_equal(connect(client_socket, (const struct sockaddr *)&address, sizeof address), 0);
    client = grpc_connection_new("localhost", on_complete, NULL);
    uv_run(&loop, UV_RUN_ONCE); /* accepts it */
}

void etcd_calls_open(void) {
    const struct http_server_options options = {
        .loop = &loop, .name = "etcd", .listen = "127.0.0.1:0", .max_connections = 1};
    struct service *service = node_service(world_node(world_leader()));
    struct failure failure;

    assert_int_equal(uv_loop_init(&loop), 0);
    assert_int_equal(http_server_open(&http, &options, &failure), 0);
    rpc = rpc_server_new(http, service, false);
    etcd = etcd_new(&loop, service, rpc, http);
    connect_client();
}

static void on_closed(void *data) {
    (void)data;
}

void etcd_calls_close(void) {
    grpc_connection_free(client);
    close(client_socket);
    http_server_close(http, on_closed, NULL);
    rpc_server_free(rpc);
    etcd_free(etcd);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
}

void etcd_calls_start(const char *path, const ProtobufCMessage *request, unsigned response_min) {
    uncounted_call(path, request, response_min);
    open_calls++;
}

void etcd_calls_await(void) {
    for (unsigned turn = 0; open_calls > 0; turn++) {
        assert_true(turn < TURNS_MAX);
        uncounted_exchange();
        uv_run(&loop, UV_RUN_NOWAIT);
        node_flush(world_node(world_leader()));
        world_pass(1);
    }
}
