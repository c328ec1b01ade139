/* raftkvctl proxy: runs the proxy as a service, or for as long as a command runs. */
#include <errno.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <systemd/sd-daemon.h>
#include <unistd.h>

#include "base/check.h"
#include "base/journal.h"
#include "library/internal.h"
#include "raftkvctl/certificates/owned_directory.h"
#include "raftkvctl/process/command.h"
#include "raftkvctl/proxy/proxy.h"

enum {
    CONNECTIONS_MAX = 4096,
    OWN_DESCRIPTORS = 128, /* for the library's attempts to connect, and for files */
};

struct proxy_run {
    struct invocation *invocation;
    const struct route *route;
    struct raftkv_client *client;
    struct proxy_endpoint endpoint;
    struct proxy *proxy;
    struct rlimit files; /* the limit of open files before it was raised */
};

static void proxy_run_deinit(struct proxy_run *run) {
    proxy_free(run->proxy);
    proxy_endpoint_close(&run->endpoint);
}

static void log_line(void *, int priority, const char *message, const char *const *, size_t) {
    service_log(priority, NULL, "%s", message);
}

/* Raises the limit of open files, and returns the number of connections that it allows. */
static size_t raise_limit(struct rlimit *ret_before) {
    struct rlimit raised;

    check(getrlimit(RLIMIT_NOFILE, ret_before) == 0);
    raised = (struct rlimit){ret_before->rlim_max, ret_before->rlim_max};
    if (setrlimit(RLIMIT_NOFILE, &raised) < 0)
        raised = *ret_before;
    return MIN(CONNECTIONS_MAX, (MAX(raised.rlim_cur, OWN_DESCRIPTORS + 2) - OWN_DESCRIPTORS) / 2);
}

static int start(struct proxy_run *run, struct transport *transport) {
    const struct arguments *arguments = run->invocation->arguments;
    struct failure failure = {0};
    int r = proxy_endpoint_open(&run->endpoint, arguments->listen ?: "127.0.0.1:0", &failure);

    if (r == ERROR_INVALID_ARGUMENT)
        return fail_usage(run->invocation, "%s", failure.message);
    if (r != 0 || transport_tcp_client(transport, &run->client, &failure) != 0)
        return fail_local(run->invocation, "%s", failure.message);
    journal_set_sink(log_line, NULL, "console");
    run->proxy = proxy_new(&(struct proxy_options){
        .client = run->client,
        .login = &run->route->login,
        .endpoint = &run->endpoint,
        .connections_max = raise_limit(&run->files),
        .timeout_ms = arguments->timeout_ms,
        .logs_members = arguments->positional_count == 0,
    });
    return run->proxy ? 0 : fail_local(run->invocation, "epoll: %s", strerror(errno));
}

/* ---- as a service ---- */

static volatile sig_atomic_t is_told_to_stop;

static void on_stop_signal(int) {
    is_told_to_stop = true;
}

/* Listens even while no member can be reached. `directory` may be NULL. */
static int serve(struct proxy_run *run, const struct owned_directory *directory) {
    const char *change = NULL;
    uint64_t looked_at = 0;

    signal(SIGTERM, on_stop_signal);
    signal(SIGINT, on_stop_signal);
    signal(SIGPIPE, SIG_IGN);
    printf("ETCD_ENDPOINTS=%s\n", run->endpoint.url);
    fflush(stdout);
    sd_notifyf(true, "READY=1\nSTATUS=%s", run->endpoint.url);
    while (!is_told_to_stop && !change) {
        const uint64_t tick_at = proxy_turn(run->proxy, true);

        if (directory && tick_at != looked_at)
            change = owned_directory_find_change(directory);
        looked_at = tick_at;
    }
    if (!change)
        return 0;
    return fail_local(run->invocation,
                      "%s %s. Start this command again; raftkv-proxy@.service does that by itself.",
                      directory->path, change);
}

static int serve_as_owner(struct invocation *invocation) {
    const struct arguments *arguments = invocation->arguments;
    _cleanup_(owned_directory_deinit) struct owned_directory directory = {0};
    _cleanup_(route_deinit) struct route route = {0};
    struct proxy_run run = {.invocation = invocation, .route = &route, .endpoint.fd = -1};
    struct transport *transport;
    int status = owned_directory_enter(
        &directory, invocation, arguments->proxy_directory,
        COMMAND_ANY_MEMBER | COMMAND_KEEPS_RUNNING | COMMAND_NEEDS_TCP, &route);

    if (status != 0)
        return status;
    transport = route_connect(&route, arguments->timeout_ms);
    status = start(&run, transport) ?: serve(&run, &directory);
    proxy_run_deinit(&run);
    transport_free(transport);
    return status;
}

/* ---- for a command ---- */

/* A command would report a mistake in the setup only as a timeout, if at all. */
static int wait_for_member(struct proxy_run *run) {
    Raftkv__V1__VerifyLeaderRequest body = RAFTKV__V1__VERIFY_LEADER_REQUEST__INIT;
    const uint64_t deadline = loop_now() + run->invocation->arguments->timeout_ms;
    _cleanup_(response_free) Response *response = NULL;
    const int status = invocation_call(run->invocation,
                                       REQUEST_OF(VERIFY_LEADER, verify_leader, &body), &response);

    if (status != 0)
        return status;
    do {
        proxy_turn(run->proxy, true);
        if (!proxy_trouble(run->proxy))
            return 0;
    } while (loop_now() < deadline);
    return fail_with(run->invocation, proxy_trouble(run->proxy));
}

static uint64_t work_in_background(void *data, int *ret_fd) {
    const struct proxy_run *run = data;

    *ret_fd = proxy_descriptor(run->proxy);
    return proxy_turn(run->proxy, false);
}

/* The supervisor is a fork, and must keep neither the endpoint nor a connection open. */
static int set_up_command(const void *data) {
    const struct proxy_run *run = data;

    close(run->endpoint.fd);
    raftkv_client_free(run->client);
    if (setrlimit(RLIMIT_NOFILE, &run->files) < 0 ||
        setenv("ETCD_ENDPOINTS", run->endpoint.url, true) < 0 ||
        setenv("ETCDCTL_ENDPOINTS", run->endpoint.url, true) < 0)
        return -errno;
    return 0;
}

static int run_command(struct proxy_run *run) {
    char **words = run->invocation->arguments->positional;
    struct job_command command = {.words = words,
                                  .input = -1,
                                  .forwards_reload = true,
                                  .background = {work_in_background, run},
                                  .set_up = set_up_command,
                                  .data = run};
    struct job_outcome outcome;
    sigset_t ending;
    int r = wait_for_member(run);

    if (r != 0)
        return r;
    route_export(run->route);
    /* These signals go to the command, whose exit status then counts. */
    sigemptyset(&ending);
    for (int number = 1; number < SIGRTMIN; number++)
        if (job_signal_is_ending(number))
            sigaddset(&ending, number);
    sigprocmask(SIG_BLOCK, &ending, &command.mask);
    signal(SIGPIPE, SIG_IGN);
    r = job_command_run(&command, &outcome);
    if (r < 0)
        return fail_status(run->invocation, job_start_status(r), "%s: %s", words[0], strerror(-r));
    return job_exit_status(outcome.wait_status);
}

static const char *find_wrong_usage(const struct invocation *invocation) {
    const struct arguments *arguments = invocation->arguments;

    if (arguments->command_at > 0)
        return "put \"--\" before the command: raftkvctl proxy -- COMMAND.";
    if (arguments->positional_count == 0 && !arguments->listen)
        return "proxy needs --listen=, or \"-- COMMAND\".";
    if (arguments->positional_count > 0 && arguments->proxy_directory)
        return "--directory cannot be used with a command. Run raftkvctl as the directory's owner, "
               "with --config=DIR/client.conf.";
    if (invocation->route->login.user)
        return "proxy acts as the user of its certificate, and cannot log in with a password. Set "
               "$RAFTKV_USER to the empty string.";
    return NULL;
}

int run_proxy(struct invocation *invocation, const struct arguments *arguments) {
    _cleanup_(proxy_run_deinit) struct proxy_run run = {
        .invocation = invocation, .route = invocation->route, .endpoint.fd = -1};
    const char *wrong = find_wrong_usage(invocation);

    if (wrong)
        return fail_usage(invocation, "%s", wrong);
    if (arguments->proxy_directory)
        return serve_as_owner(invocation);
    return start(&run, invocation->transport)
               ?: arguments->positional_count > 0 ? run_command(&run)
                                                  : serve(&run, NULL);
}
