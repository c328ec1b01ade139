#include "bench/engine.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "bench/reach.h"
#include "bench/schedule.h"
#include "raftkvctl/transport/transport.h"

#define SECOND UINT64_C(1000000000)
#define MILLISECOND UINT64_C(1000000)

enum {
    LOADERS = 512, /* operations under way while keys are loaded */
    LOADING_STALL_MAX_S = 30,
    DRAINING_MAX_S = 30,
    READ_SIZE = 256 * 1024,
    BACKOFF_MIN_MS = 50,
    BACKOFF_MAX_MS = 2000,
};

/* While it drains, what is under way is awaited: what took long to answer must not be left out. */
enum phase { PHASE_LOADING, PHASE_WARMING, PHASE_MEASURING, PHASE_DRAINING, PHASE_DONE };

static const char *const phase_names[] = {"loading", "warming up", "measuring", "finishing",
                                          "done"};

struct target {
    struct sockaddr_storage address;
    socklen_t size;
};

struct client {
    /* Or when it was due. 0: it waits, for its connection, the next phase or the schedule. */
    uint64_t started;
    uint32_t key;
    bool again; /* loading: the key was not written yet */
};

struct connection {
    struct engine *engine;
    unsigned number;
    unsigned target;
    int fd; /* -1: not connected */
    bool up;
    bool wants_write;
    void *session;
    struct buffer output;
    size_t written; /* of output */
    uint64_t retry_at;
    uint64_t backoff; /* milliseconds */
};

struct engine {
    const struct bench_options *options;
    const struct protocol *protocol;
    struct workload workload;
    struct target targets[BENCH_ENDPOINTS_MAX]; /* the endpoints that can be reached */
    const char *endpoints[BENCH_ENDPOINTS_MAX]; /* the same, as they were given */
    unsigned targets_count;
    int epoll;
    struct connection connections[ENGINE_CONNECTIONS_MAX];
    unsigned connections_count;
    struct client *clients;
    unsigned clients_count;
    struct schedule schedule;
    unsigned next_client; /* the first one to be asked for what is due */
    enum phase phase;
    uint64_t phase_start, phase_end;
    uint32_t load_next, loaded;
    uint64_t load_progress_at;
    struct result *result;
    progress_cb progress;
    void *progress_data;
    uint64_t progress_at, progress_done, done, errors;
    uint8_t *input;
};

uint64_t engine_now(void) {
    struct timespec time;

    clock_gettime(CLOCK_MONOTONIC, &time);
    return (uint64_t)time.tv_sec * SECOND + (uint64_t)time.tv_nsec;
}

struct buffer *connection_output(struct connection *connection) {
    return &connection->output;
}

/* ---- operations ---- */

/* Whether a client that is free begins now, and from when its latency counts. */
static bool takes_turn(struct engine *e, uint64_t *ret_started) {
    *ret_started = engine_now();
    if (e->schedule.rate == 0)
        return e->phase != PHASE_DRAINING;
    if (!schedule_is_due(&e->schedule, *ret_started))
        return false;
    *ret_started = schedule_next(&e->schedule);
    e->schedule.begun++;
    return true;
}

/* Whether there is something to do for this client, and what. */
static bool next_operation(struct engine *e, unsigned number, struct operation *ret,
                           uint64_t *ret_started) {
    struct client *client = &e->clients[number];

    switch (e->phase) {
    case PHASE_LOADING:
        if (!client->again) {
            if (e->load_next == e->options->keys)
                return false;
            client->key = e->load_next++;
            client->again = true;
        }
        *ret = workload_put(&e->workload, client->key);
        *ret_started = engine_now();
        return true;
    case PHASE_WARMING:
    case PHASE_MEASURING:
    case PHASE_DRAINING: /* what was due before its end */
        if (number >= e->options->clients || !takes_turn(e, ret_started))
            return false;
        client->key = workload_choose(&e->workload);
        *ret = workload_reads(&e->workload, e->options->reads)
                   ? workload_get(&e->workload, client->key, e->options->stale)
                   : workload_put(&e->workload, client->key);
        return true;
    default:
        return false;
    }
}

static int begin(struct connection *c, unsigned number) {
    struct engine *e = c->engine;
    struct operation operation;
    uint64_t started;

    if (!next_operation(e, number, &operation, &started))
        return 0;
    e->clients[number].started = started;
    operation.ttl_ms = e->options->ttl_ms;
    return c->engine->protocol->submit(c->session, number, &operation);
}

static bool is_measured(const struct engine *e) {
    return e->phase == PHASE_MEASURING || e->phase == PHASE_DRAINING;
}

static void count(struct engine *e, struct client *client, unsigned code, uint64_t time) {
    if (code == 0)
        e->done++;
    else
        e->errors++;
    if (e->phase == PHASE_MEASURING && code == 0)
        e->result->operations++;
    if (is_measured(e) && code == 0)
        histogram_add(&e->result->latency, time - client->started);
    else if (is_measured(e))
        e->result->errors[code]++;
    if (e->phase == PHASE_LOADING && code == 0 && client->again) {
        client->again = false;
        e->loaded++;
        e->load_progress_at = time;
    }
}

void connection_complete(struct connection *c, unsigned number, unsigned code) {
    struct engine *e = c->engine;
    struct client *client;

    if (number >= e->clients_count)
        return;
    client = &e->clients[number];
    if (client->started == 0 || number % e->connections_count != c->number)
        return;
    count(e, client, code < ENGINE_CODES ? code : ENGINE_CODES - 1, engine_now());
    client->started = 0;
    /* What fails while loading has its next try with the next tick, not in a tight loop. */
    if (e->phase == PHASE_LOADING && code != 0)
        return;
    /* A connection that can't take it breaks when its output is flushed, right after this. */
    (void)begin(c, number);
}

void connection_event(struct connection *c, uint64_t started) {
    if (is_measured(c->engine))
        histogram_add(&c->engine->result->events, engine_now() - started);
}

void connection_count_error(struct connection *c, unsigned code) {
    c->engine->result->errors[code]++;
}

bool connection_has_task(const struct connection *c, unsigned n) {
    return n % c->engine->connections_count == c->number;
}

/* ---- connections ---- */

static void watch(struct connection *c, int operation, uint32_t events) {
    struct epoll_event event = {.events = events, .data.ptr = c};

    epoll_ctl(c->engine->epoll, operation, c->fd, &event);
}

static void close_connection(struct connection *c) {
    const struct protocol *protocol = c->engine->protocol;

    if (c->session)
        protocol->session_free(TAKE(c->session));
    if (c->fd >= 0 && !protocol->open)
        close(c->fd);
}

/* Its operations under way are lost; it comes back, to the next endpoint if this one is gone. */
static void break_connection(struct connection *c) {
    struct engine *e = c->engine;
    uint64_t time = engine_now();

    close_connection(c);
    if (!c->up)
        c->target = (c->target + 1) % e->targets_count;
    c->fd = -1;
    c->up = false;
    c->wants_write = false;
    c->output.size = c->written = 0;
    for (unsigned i = c->number; i < e->clients_count; i += e->connections_count) {
        if (e->clients[i].started != 0)
            count(e, &e->clients[i], ENGINE_CODE_LOST, time);
        e->clients[i].started = 0;
    }
    c->retry_at = time + c->backoff * MILLISECOND / 2 +
                  workload_random(&e->workload) % (c->backoff * MILLISECOND / 2); /* with jitter */
    c->backoff = c->backoff * 2 < BACKOFF_MAX_MS ? c->backoff * 2 : BACKOFF_MAX_MS;
}

static void feed(struct connection *c);

/* A session that connects by itself, and begins with the connection's own target. */
static void open_session(struct connection *c) {
    struct engine *e = c->engine;
    _cleanup_free_ char *endpoints = endpoints_join(e->endpoints, e->targets_count, c->target);

    c->session = e->protocol->open(c, endpoints, &c->fd);
    if (!c->session) {
        c->retry_at = engine_now() + SECOND;
        return;
    }
    c->up = true;
    watch(c, EPOLL_CTL_ADD, EPOLLIN);
    feed(c);
}

static void start_connecting(struct connection *c) {
    const struct target *target = &c->engine->targets[c->target];
    int on = 1;

    if (c->engine->protocol->open) {
        open_session(c);
        return;
    }
    c->fd = socket(target->address.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (c->fd < 0) {
        c->retry_at = engine_now() + SECOND;
        return;
    }
    setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    watch(c, EPOLL_CTL_ADD, EPOLLOUT);
    if (connect(c->fd, (const struct sockaddr *)&target->address, target->size) < 0 &&
        errno != EINPROGRESS)
        break_connection(c);
}

static int write_output(struct connection *c) {
    bool wants_write;

    while (c->written < c->output.size) {
        ssize_t n =
            send(c->fd, c->output.data + c->written, c->output.size - c->written, MSG_NOSIGNAL);

        if (n < 0 && errno == EAGAIN)
            break;
        if (n < 0 && errno != EINTR)
            return -errno;
        c->written += n > 0 ? (size_t)n : 0;
    }
    wants_write = c->written < c->output.size;
    if (!wants_write)
        c->output.size = c->written = 0;
    if (wants_write != c->wants_write)
        watch(c, EPOLL_CTL_MOD, EPOLLIN | (wants_write ? EPOLLOUT : 0));
    c->wants_write = wants_write;
    return 0;
}

static int flush(struct connection *c) {
    const struct protocol *protocol = c->engine->protocol;
    int r = protocol->flush ? protocol->flush(c->session) : 0;

    return r < 0 ? r : write_output(c);
}

/* Gives work to those clients of a connection that have none. */
static void feed(struct connection *c) {
    struct engine *e = c->engine;
    int r = 0;

    for (unsigned i = c->number; i < e->clients_count && r >= 0; i += e->connections_count)
        if (e->clients[i].started == 0)
            r = begin(c, i);
    if (r >= 0)
        r = flush(c);
    if (r < 0)
        break_connection(c);
}

static void finish_connecting(struct connection *c) {
    int error = 0;
    socklen_t size = sizeof error;

    if (getsockopt(c->fd, SOL_SOCKET, SO_ERROR, &error, &size) < 0 || error) {
        break_connection(c);
        return;
    }
    c->up = true;
    c->backoff = BACKOFF_MIN_MS;
    c->session = c->engine->protocol->session_new(c);
    watch(c, EPOLL_CTL_MOD, EPOLLIN);
    feed(c);
}

static int receive(struct connection *c) {
    struct engine *e = c->engine;
    ssize_t n = recv(c->fd, e->input, READ_SIZE, 0);

    if (n < 0)
        return errno == EAGAIN || errno == EINTR ? 0 : -errno;
    if (n == 0)
        return -ECONNRESET;
    return e->protocol->receive(c->session, e->input, (size_t)n);
}

static void handle_event(struct connection *c, uint32_t events) {
    int r = 0;

    if (!c->up) {
        finish_connecting(c);
        return;
    }
    if (c->engine->protocol->process)
        r = c->engine->protocol->process(c->session);
    else if (events & ~(uint32_t)EPOLLOUT)
        r = receive(c);
    if (r >= 0)
        r = flush(c);
    if (r < 0)
        break_connection(c);
}

/* Gives what is due to clients that are free. */
static void begin_what_is_due(struct engine *e) {
    for (unsigned i = 0; i < e->options->clients && schedule_is_due(&e->schedule, engine_now());
         i++) {
        unsigned number = e->next_client++ % e->options->clients;
        struct connection *c = &e->connections[number % e->connections_count];

        if (c->up && e->clients[number].started == 0 && (begin(c, number) < 0 || flush(c) < 0))
            break_connection(c);
    }
}

/* ---- phases ---- */

static void enter(struct engine *e, enum phase phase, uint64_t time) {
    const double seconds[] = {0, e->options->warmup, e->options->seconds, DRAINING_MAX_S, 0};

    e->phase = phase;
    e->phase_start = time;
    e->phase_end =
        phase == PHASE_LOADING ? UINT64_MAX : time + (uint64_t)(seconds[phase] * (double)SECOND);
    e->load_progress_at = time;
    if (phase == PHASE_WARMING || phase == PHASE_MEASURING)
        schedule_start(&e->schedule, time, phase == PHASE_WARMING ? UINT64_MAX : e->phase_end);
    /* What measuring begins with is under way already. */
    for (unsigned i = 0; i < e->connections_count && phase == PHASE_WARMING; i++)
        if (e->connections[i].up)
            feed(&e->connections[i]);
}

/* Or due. */
static uint64_t under_way(const struct engine *e) {
    uint64_t count = schedule_left(&e->schedule);

    for (unsigned i = 0; i < e->clients_count; i++)
        count += e->clients[i].started != 0;
    return count;
}

static void advance_phase(struct engine *e, uint64_t time) {
    if (e->phase == PHASE_LOADING && e->loaded == e->options->keys)
        enter(e, PHASE_WARMING, time);
    if (e->phase == PHASE_WARMING && time >= e->phase_end)
        enter(e, PHASE_MEASURING, time);
    if (e->phase == PHASE_MEASURING && time >= e->phase_end) {
        e->result->seconds = (double)(time - e->phase_start) / (double)SECOND;
        enter(e, PHASE_DRAINING, time);
    }
    if (e->phase == PHASE_DRAINING && (under_way(e) == 0 || time >= e->phase_end)) {
        e->result->errors[ENGINE_CODE_UNANSWERED] += under_way(e);
        enter(e, PHASE_DONE, time);
    }
}

static void show_progress(struct engine *e, uint64_t time) {
    const double totals[] = {0, e->options->warmup, e->options->seconds, DRAINING_MAX_S, 0};
    double since = (double)(time - e->progress_at) / (double)SECOND;

    if (since < 1 || e->phase == PHASE_DONE)
        return;
    if (e->progress)
        e->progress(e->progress_data,
                    &(struct progress){
                        .phase = phase_names[e->phase],
                        .elapsed = (double)(time - e->phase_start) / (double)SECOND,
                        .total = totals[e->phase],
                        .rate = (double)(e->done - e->progress_done) / since,
                        .errors = e->errors,
                    });
    e->progress_at = time;
    e->progress_done = e->done;
}

static bool has_free_client(const struct engine *e) {
    for (unsigned i = 0; i < e->options->clients; i++)
        if (e->clients[i].started == 0 && e->connections[i % e->connections_count].up)
            return true;
    return false;
}

/* Sleeps until an event arrives or the next operation is due. An operation may have become due
 * since begin_what_is_due(); the engine then sleeps only if no client is free to start it. */
static int wait_for_events(struct engine *e, struct epoll_event *events) {
    uint64_t wait = 10 * MILLISECOND, time = engine_now(), next = schedule_next(&e->schedule);

    if (next > time && next - time < wait)
        wait = next - time;
    else if (next <= time && has_free_client(e))
        wait = 0;
    return epoll_pwait2(e->epoll, events, ENGINE_CONNECTIONS_MAX,
                        &(struct timespec){.tv_nsec = (long)wait}, NULL);
}

/* Reconnects, and gives those another try that failed while loading. */
static void tick(struct engine *e, uint64_t time) {
    for (unsigned i = 0; i < e->connections_count; i++) {
        struct connection *c = &e->connections[i];

        if (c->fd < 0 && time >= c->retry_at)
            start_connecting(c);
        else if (c->up && e->phase == PHASE_LOADING)
            feed(c);
    }
}

static int loop(struct engine *e, struct failure *failure) {
    struct epoll_event events[ENGINE_CONNECTIONS_MAX];
    uint64_t tick_at = 0;

    enter(e, e->options->reads > 0 && !e->options->loaded ? PHASE_LOADING : PHASE_WARMING,
          engine_now());
    e->progress_at = engine_now();
    while (e->phase != PHASE_DONE) {
        int n = wait_for_events(e, events);
        uint64_t time;

        for (int i = 0; i < n; i++)
            handle_event(events[i].data.ptr, events[i].events);
        begin_what_is_due(e);
        time = engine_now();
        if (time >= tick_at) {
            tick(e, time);
            tick_at = time + 10 * MILLISECOND;
        }
        advance_phase(e, time);
        show_progress(e, time);
        if (e->phase == PHASE_LOADING &&
            time - e->load_progress_at > LOADING_STALL_MAX_S * SECOND) {
            failure_set(failure, ERROR_UNAVAILABLE,
                        "loading made no progress for %d s (%u of %u keys written)",
                        LOADING_STALL_MAX_S, e->loaded, e->options->keys);
            return -EIO;
        }
    }
    return 0;
}

/* ---- start and end ---- */

/* Finds those endpoints that can be reached, and with which of their addresses. */
static int find_targets(struct engine *e, struct failure *failure) {
    for (size_t i = 0; i < e->options->endpoints_count; i++) {
        struct target *target = &e->targets[e->targets_count];
        struct failure reason;

        if (endpoint_reach(e->options->endpoints[i], &target->address, &target->size, &reason)) {
            fprintf(stderr, "%s: skipping an endpoint: %s\n", e->options->program, reason.message);
            continue;
        }
        e->endpoints[e->targets_count++] = e->options->endpoints[i];
    }
    if (e->targets_count > 0)
        return 0;
    failure_set(failure, ERROR_UNAVAILABLE, "no endpoint can be reached");
    return -EHOSTUNREACH;
}

static unsigned count_connections(const struct bench_options *options) {
    unsigned pipeline = options->pipeline > 0 ? options->pipeline : 1;
    unsigned count = (options->clients + pipeline - 1) / pipeline;

    return count < ENGINE_CONNECTIONS_MAX ? count : ENGINE_CONNECTIONS_MAX;
}

static void start(struct engine *e) {
    const struct bench_options *options = e->options;
    unsigned loaders = options->reads > 0 ? LOADERS : 0;

    e->connections_count = count_connections(options);
    e->clients_count = options->clients > loaders ? options->clients : loaders;
    e->clients = xcalloc(e->clients_count, sizeof *e->clients);
    e->input = xmalloc(READ_SIZE);
    workload_init(&e->workload, options->seed, options->keys, options->value_size);
    workload_distribute(&e->workload, options->distribution);
    e->schedule.rate = options->rate;
    if (options->rate > 0)
        prctl(PR_SET_TIMERSLACK, 1UL); /* or what is due begins 50 microseconds late */
    for (unsigned i = 0; i < e->connections_count; i++)
        e->connections[i] = (struct connection){
            .engine = e,
            .number = i,
            .target = i % e->targets_count,
            .fd = -1,
            .backoff = BACKOFF_MIN_MS,
        };
}

static void stop(struct engine *e) {
    for (unsigned i = 0; i < e->connections_count; i++) {
        struct connection *c = &e->connections[i];

        close_connection(c);
        buffer_deinit(&c->output);
    }
    workload_deinit(&e->workload);
    free(e->clients);
    free(e->input);
    if (e->epoll >= 0)
        close(e->epoll);
}

int engine_run(const struct bench_options *options, const struct protocol *protocol,
               progress_cb progress, void *data, struct result *result, struct failure *failure) {
    _cleanup_free_ struct engine *e = xcalloc(1, sizeof *e);
    struct rusage usage;
    int r;

    *result = (struct result){0};
    e->options = options;
    e->protocol = protocol;
    e->result = result;
    e->progress = progress;
    e->progress_data = data;
    e->epoll = epoll_create1(EPOLL_CLOEXEC);
    r = e->epoll < 0 ? -errno : find_targets(e, failure);
    if (r == 0) {
        start(e);
        r = loop(e, failure);
    }
    result->connections = e->connections_count;
    result->done = e->done;
    stop(e);
    getrusage(RUSAGE_SELF, &usage);
    result->cpu_seconds = (double)(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) +
                          (double)(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1e6;
    return r;
}
