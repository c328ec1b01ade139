/*
 * floor DIRECTORY SECONDS: measures the highest rates that the kernel and the disk allow for a
 * single client of a cluster of three nodes.
 *
 * Three processes with one thread each exchange the fewest messages that Raft needs, over TCP on
 * loopback. They parse nothing, keep no state, and wait for the disk in their only thread.
 *
 *   put  The leader sends the value to both followers. All three write and sync it, and the leader
 *        responds after its own sync and one acknowledgement. A follower forwards the request.
 *   get  The contacted node exchanges one message with another node, and responds.
 *
 * Each of the four rates is measured for a quarter of SECONDS. They are printed as JSON.
 */
#include <err.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

enum process { LEADER, FOLLOWER, OTHER_FOLLOWER, CLIENT, PROCESSES };
enum kind { PUT, GET, RESPONSE, APPEND, APPENDED, CONFIRM };
enum { VALUE_SIZE = 256, BATCH_MAX = 64, PAGE = 4096, FILE_SIZE = 1024 * PAGE };

struct message {
    uint32_t kind, number;
    char value[VALUE_SIZE];
};

struct node {
    enum process self;
    int file;
    off_t offset;
    uint32_t pending;    /* on the leader: the put that awaits an acknowledgement; 0: none */
    enum process source; /* of that put */
};

static int sockets[PROCESSES][PROCESSES]; /* by owner and peer */

static void require(bool succeeded, const char *what) {
    if (!succeeded)
        err(EXIT_FAILURE, "%s", what);
}

static void connect_pair(enum process a, enum process b) {
    struct sockaddr_in ip = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    struct sockaddr *address = (struct sockaddr *)&ip;
    socklen_t size = sizeof ip;
    int listener = socket(AF_INET, SOCK_STREAM, 0), on = 1;

    require(bind(listener, address, size) == 0 && listen(listener, 1) == 0 &&
                getsockname(listener, address, &size) == 0,
            "listen");
    sockets[a][b] = socket(AF_INET, SOCK_STREAM, 0);
    require(connect(sockets[a][b], address, size) == 0, "connect");
    sockets[b][a] = accept(listener, NULL, NULL);
    require(setsockopt(sockets[a][b], IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) == 0 &&
                setsockopt(sockets[b][a], IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) == 0,
            "accept");
    close(listener);
}

/* All blocks are allocated first, so that a sync writes no metadata. */
static int create_file(const char *directory) {
    static const char zeros[PAGE];
    int file = open(directory, O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);

    require(file >= 0, directory);
    for (int done = 0; done < FILE_SIZE; done += PAGE)
        require(write(file, zeros, PAGE) == PAGE, directory);
    require(fsync(file) == 0, directory);
    return file;
}

static void store(struct node *node, const struct message *message) {
    if (node->offset + VALUE_SIZE > FILE_SIZE)
        node->offset = 0;
    require(pwrite(node->file, message->value, VALUE_SIZE, node->offset) == VALUE_SIZE, "write");
    node->offset += VALUE_SIZE;
}

static void send_as(enum process from, enum process to, enum kind kind, struct message message) {
    message.kind = kind;
    require(write(sockets[from][to], &message, sizeof message) == sizeof message, "send");
}

/* Returns the number of messages, which is at least 1. */
static size_t receive(int fd, struct message messages[static BATCH_MAX]) {
    size_t size = 0;

    do {
        ssize_t n = read(fd, (char *)messages + size, BATCH_MAX * sizeof *messages - size);

        require(n > 0, "receive");
        size += (size_t)n;
    } while (size % sizeof *messages != 0);
    return size / sizeof *messages;
}

static void replicate(struct node *node, enum process source, const struct message *message) {
    send_as(LEADER, FOLLOWER, APPEND, *message);
    send_as(LEADER, OTHER_FOLLOWER, APPEND, *message);
    store(node, message);
    require(fdatasync(node->file) == 0, "sync");
    node->pending = message->number;
    node->source = source;
}

static void handle(struct node *node, enum process from, const struct message *message) {
    switch ((enum kind)message->kind) {
    case PUT:
        if (node->self == LEADER)
            replicate(node, from, message);
        else
            send_as(node->self, LEADER, PUT, *message);
        break;
    case APPEND:
        store(node, message);
        break;
    case APPENDED:
        if (message->number != node->pending)
            break;
        node->pending = 0;
        send_as(LEADER, node->source, RESPONSE, *message);
        break;
    case GET:
        send_as(node->self, node->self == LEADER ? FOLLOWER : LEADER, CONFIRM, *message);
        break;
    case CONFIRM:
        send_as(node->self, from, RESPONSE, *message);
        break;
    case RESPONSE:
        send_as(node->self, CLIENT, RESPONSE, *message);
        break;
    }
}

/* A follower that is behind syncs once for all values that have arrived. */
static void handle_all(struct node *node, enum process from) {
    struct message messages[BATCH_MAX];
    const struct message *appended = NULL;
    size_t count = receive(sockets[node->self][from], messages);

    for (size_t i = 0; i < count; i++) {
        handle(node, from, &messages[i]);
        if (messages[i].kind == APPEND)
            appended = &messages[i];
    }
    if (!appended)
        return;
    require(fdatasync(node->file) == 0, "sync");
    send_as(node->self, LEADER, APPENDED, *appended);
}

static _Noreturn void serve(struct node *node) {
    struct pollfd peers[PROCESSES];

    for (enum process i = 0; i < PROCESSES; i++)
        peers[i] = (struct pollfd){i == node->self ? -1 : sockets[node->self][i], POLLIN, 0};
    for (;;) {
        require(poll(peers, PROCESSES, -1) > 0, "poll");
        for (enum process i = 0; i < PROCESSES; i++)
            if (peers[i].revents)
                handle_all(node, i);
    }
}

static void start_node(enum process self, const char *directory) {
    struct node node = {.self = self, .file = create_file(directory)};
    pid_t parent = getpid(), child = fork();

    require(child >= 0, "fork");
    if (child > 0)
        return;
    require(prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && getppid() == parent, "prctl");
    serve(&node);
}

static double now(void) {
    struct timespec time;

    clock_gettime(CLOCK_MONOTONIC, &time);
    return (double)time.tv_sec + (double)time.tv_nsec / 1e9;
}

static double measure(enum kind kind, enum process node, double seconds) {
    static uint32_t number;
    struct message responses[BATCH_MAX];
    uint32_t first = number;
    double start = now();

    do {
        send_as(CLIENT, node, kind, (struct message){.number = ++number, .value = "value"});
        if (receive(sockets[CLIENT][node], responses) != 1 || responses[0].number != number)
            errx(EXIT_FAILURE, "unexpected response");
    } while (now() - start < seconds);
    return (number - first) / (now() - start);
}

/* Exits when a node has ended. The node has already printed why it failed. */
static void exit_with_node(int) {
    _exit(EXIT_FAILURE);
}

int main(int argc, char **argv) {
    double seconds = argc == 3 ? strtod(argv[2], NULL) / 4 : 0;

    if (!(seconds > 0))
        errx(EXIT_FAILURE, "usage: floor DIRECTORY SECONDS");
    sigaction(SIGCHLD, &(struct sigaction){.sa_handler = exit_with_node, .sa_flags = SA_NOCLDSTOP},
              NULL);
    for (enum process a = 0; a < PROCESSES; a++)
        for (enum process b = 0; b < a; b++)
            connect_pair(a, b);
    for (enum process i = 0; i < CLIENT; i++)
        start_node(i, argv[1]);
    printf("{\"puts_at_leader\":%.1f,", measure(PUT, LEADER, seconds));
    printf("\"puts_at_follower\":%.1f,", measure(PUT, FOLLOWER, seconds));
    printf("\"gets_at_leader\":%.1f,", measure(GET, LEADER, seconds));
    printf("\"gets_at_follower\":%.1f}\n", measure(GET, FOLLOWER, seconds));
    return EXIT_SUCCESS;
}
