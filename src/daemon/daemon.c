#include "daemon/daemon.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>
#include <time.h>
#include <unistd.h>
#include <uv.h>

#include "base/allocator.h"
#include "base/check.h"
#include "base/journal.h"
#include "base/memory.h"
#include "daemon/cleaner.h"
#include "daemon/host/host_uv.h"
#include "daemon/ports/cluster_crl.h"
#include "daemon/ports/ports.h"
#include "daemon/ports/refresh.h"
#include "daemon/ports/renewal.h"
#include "daemon/ports/rotating.h"
#include "daemon/systemd/notify.h"
#include "store/fs/guard.h"
#include "store/fs/last_address.h"
#include "store/fs/owner.h"
#include "daemon/host/process.h"
#include "daemon/node_settings.h"
#include "daemon/reload.h"
#include "daemon/source_record.h"
#include "daemon/start_check.h"
#include "daemon/systemd/start_timeout.h"
#include "node/node.h"
#include "service/condition.h"
#include "service/service.h"
#include "store/fs/sync.h"

/* Each begins only when the one before has ended; advance() moves on. */
enum phase {
    PHASE_RUNNING,
    PHASE_DRAINING, /* the node finishes what is under way */
    PHASE_DRAINED,  /* it has; the doors may be closed */
    PHASE_CLOSING,  /* the doors close, the lanes end their work */
    PHASE_CLOSED    /* the environments are closed; the loop ends */
};

struct daemon {
    const struct daemon_start *start;
    struct options *options;
    uv_loop_t loop;
    struct host_uv host;
    struct notify notify;
    struct certificates certificates;
    struct renewal renewal;
    struct rotating rotating;
    struct refresh refresh;
    struct cluster_crl crl;
    struct {
        struct reload_reading reading;
        bool runs;
        bool is_wanted_again;
        uint64_t replacements; /* certificates.reloads when the reading began */
    } reload;
    uv_prepare_t prepare;
    uv_check_t check;
    uv_signal_t terminate, interrupt, hang_up;
    struct node *node;
    struct ports ports;
    enum phase phase;
    bool told_to_stop; /* by a signal */
    uint64_t told_at;  /* on the loop's clock */
    bool reopens;      /* it stops only to start again, in this process */
    int status;
    time_t started;
};

/* ---- failures that end the process ---- */

/* Without closing anything: what was not flushed must not be flushed now. */
static _Noreturn void die(const char *reason, int error) {
    journal_with(LOG_CRIT, (const char *const[]){MESSAGE_NODE_FAILED, NULL}, "%s", reason);
    notify_failed(reason, error);
    cleaner_finish();
    _exit(EXIT_FAILURE);
}

static void fatal(const char *reason) {
    die(reason, 0);
}

static void sync_failed(const char *reason) {
    die(reason, EIO);
}

/* What is opened later must not become standard input, output or error: messages would be written
 * into it. */
static void fill_standard_descriptors(void) {
    int descriptor;

    do
        descriptor = open("/dev/null", O_RDWR); /* the lowest one that is free */
    while (descriptor >= 0 && descriptor <= STDERR_FILENO);
    if (descriptor >= 0)
        close(descriptor);
    for (int i = 0; i <= STDERR_FILENO; i++)
        if (fcntl(i, F_GETFD) < 0)
            _exit(EXIT_FAILURE); /* there is nowhere to say it */
}

void daemon_prepare(void) {
    fill_standard_descriptors();
    store_set_sync_failed(sync_failed);
    lanes_share_memory();
    allocator_keep_freed();
    signal(SIGPIPE, SIG_IGN);
}

/* Says why the node does not start. Returns -1. */
static int refuse(int r, const struct failure *failure) {
    const char *reason = r < 0 ? strerror(-r) : failure->message;

    journal(LOG_ERR, "%s", reason);
    notify_failed(reason, r < 0 ? -r : 0);
    return -1;
}

static int refuse_without_thread(int r) {
    enum { THREADS_MIN = LANE_COUNT + 2 }; /* with the loop's, and that of start_timeout */
    struct failure failure;

    failure_set(&failure, ERROR_UNAVAILABLE,
                "Cannot start a thread: %s. A node needs at least %d, and more under load. Raise "
                "TasksMax= of its unit or slice, its container's limit on processes, or its user's "
                "(LimitNPROC=, ulimit -u). A low LimitAS= has the same effect.",
                strerror(-r), THREADS_MIN);
    return refuse(ERROR_UNAVAILABLE, &failure);
}

/* ---- stopping ---- */

static void node_stopped(void *data) {
    struct daemon *daemon = data;

    daemon->phase = PHASE_DRAINED; /* node_flush() still uses the links */
}

static void begin_stop(struct daemon *daemon, uint64_t timeout) {
    daemon->phase = PHASE_DRAINING;
    if (!daemon->reopens)
        notify_stopping(&daemon->notify, timeout);
    /* The ends of watches go out before the last word on their connections. */
    node_stop(daemon->node, timeout, node_stopped, daemon);
    ports_drain(&daemon->ports);
    node_delay_stop(daemon->node, etcd_port_is_responding(&daemon->ports.etcd));
}

/* The node hears no more of time or of others; what it asks of the lanes they still finish. */
static void close_doors(struct daemon *daemon) {
    daemon->phase = PHASE_CLOSING;
    host_uv_set_node(&daemon->host, NULL);
    host_uv_set_links(&daemon->host, NULL);
    renewal_stop(&daemon->renewal);
    refresh_stop(&daemon->refresh);
    cluster_crl_stop(&daemon->crl);
    ports_close(&daemon->ports);
}

static void close_rest(struct daemon *daemon) {
    daemon->phase = PHASE_CLOSED;
    daemon->node = node_close(daemon->node);
    host_uv_close(&daemon->host);
    guard_end();
    notify_close(&daemon->notify);
    renewal_close(&daemon->renewal);
    refresh_close(&daemon->refresh);
    cluster_crl_deinit(&daemon->crl);
    certificates_release(&daemon->certificates);
    uv_close((uv_handle_t *)&daemon->prepare, NULL);
    uv_close((uv_handle_t *)&daemon->check, NULL);
    uv_close((uv_handle_t *)&daemon->hang_up, NULL);
    signal(SIGHUP, SIG_IGN);
    uv_unref((uv_handle_t *)&daemon->terminate);
    uv_unref((uv_handle_t *)&daemon->interrupt);
}

static void set_stop_signals(sighandler_t action) {
    signal(SIGTERM, action);
    signal(SIGINT, action);
}

/* libuv drops the signals that it has caught but not delivered, such as one during node_close(). */
static void close_stop_signals(struct daemon *daemon) {
    sigset_t all, before;

    if (daemon->reopens) {
        set_stop_signals(SIG_DFL);
        uv_ref((uv_handle_t *)&daemon->terminate);
        uv_run(&daemon->loop, UV_RUN_NOWAIT);
    }
    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, &before);
    uv_close((uv_handle_t *)&daemon->terminate, NULL);
    uv_close((uv_handle_t *)&daemon->interrupt, NULL);
    /* Without handles their usual effect is back, which would hide the exit status. */
    if (!daemon->reopens)
        set_stop_signals(SIG_IGN);
    sigprocmask(SIG_SETMASK, &before, NULL);
    check(uv_run(&daemon->loop, UV_RUN_DEFAULT) == 0);
}

static void advance(struct daemon *daemon) {
    if (daemon->phase == PHASE_DRAINED)
        close_doors(daemon);
    if (daemon->phase == PHASE_CLOSING && ports_are_closed(&daemon->ports) &&
        lanes_idle(&daemon->host.lanes))
        close_rest(daemon);
}

/* Signals in quick succession count as one: timeout(1) signals its command, and then its group. */
static void told_to_stop(uv_signal_t *handle, int number) {
    enum { SAME_SIGNAL_MS = 1000 };
    struct daemon *daemon = handle->data;
    const char *name = number == SIGTERM ? "SIGTERM" : "SIGINT";

    if (daemon->told_to_stop && uv_now(&daemon->loop) - daemon->told_at < SAME_SIGNAL_MS)
        return;
    if (daemon->told_to_stop) {
        journal(LOG_WARNING, "Received %s again, exiting immediately", name);
        cleaner_finish();
        _exit(EXIT_FAILURE);
    }
    daemon->told_to_stop = true;
    daemon->told_at = uv_now(&daemon->loop);
    daemon->reopens = false;
    journal(LOG_INFO, "Received %s, stopping", name);
    if (daemon->phase == PHASE_RUNNING) /* else it stops of its own accord already */
        begin_stop(daemon, daemon->options->stop_timeout);
}

static void stop_as_removed(struct daemon *daemon) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_NODE_STOPS_AS_REMOVED);
    _cleanup_free_ char *salvage = node_advise_salvage(daemon->node);

    daemon->status = daemon->options->etcd_lifecycle ? EXIT_SUCCESS : EXIT_STATUS_REMOVED;
    member_event(&event, node_member(daemon->node), NULL);
    journal_with(LOG_NOTICE, event.fields,
                 "%s was removed from the cluster and exits with status %d. To add it again, %s.",
                 daemon->options->name, daemon->status,
                 daemon->options->etcd_rules
                     ? "run etcdctl member add, and start it with an empty data directory"
                 : salvage ? "start it with an empty data directory, and run raftkvctl member add"
                           : "start it and run raftkvctl member add");
    if (salvage)
        journal(LOG_ERR, "Keep the old directory: %s.", salvage);
    if (daemon->certificates.signer)
        journal(LOG_WARNING,
                "This machine still has the data, and the CA's key in %s. Unless the node will be "
                "added again, run \"raftkvctl leave\" here, which deletes them.",
                daemon->options->signing_directory);
    begin_stop(daemon, daemon->options->stop_timeout);
}

static void stop_to_reopen(struct daemon *daemon) {
    journal(LOG_INFO, "%s",
            node_is_in_repair(daemon->node)
                ? "Opening the data directory again for the repair"
                : "The restored members have agreed on a cluster; opening the restored data");
    daemon->reopens = true;
    /* Only a member has requests to finish. */
    begin_stop(daemon, node_identity(daemon->node)->cluster_id ? daemon->options->stop_timeout : 0);
}

static void stop_if_required(struct daemon *daemon) {
    switch (node_exit(daemon->node)) {
    case NODE_EXIT_NONE:
        break;
    case NODE_EXIT_SECOND_CLUSTER:
    case NODE_EXIT_COPY:
        daemon->status = EXIT_STATUS_WRONG_DIRECTORY;
        begin_stop(daemon, 0); /* no client may rely on what it does */
        break;
    case NODE_EXIT_REMOVED:
        stop_as_removed(daemon);
        break;
    case NODE_EXIT_REOPEN:
        stop_to_reopen(daemon);
        break;
    }
}

/* ---- readiness ---- */

/* Programs that start etcd wait for the words "ready to serve client requests". */
static void report_ready(struct daemon *daemon) {
    const struct options *options = daemon->options;

    journal_with(LOG_INFO, (const char *const[]){MESSAGE_NODE_READY, NULL},
                 "%s is ready%s: clients on %s, peers on %s, data in %s", options->name,
                 options->etcd_lifecycle ? " to serve client requests" : "",
                 options->listen_clients, options->listen_peers, options->data_directory);
    if (options->is_temporary)
        dprintf(STDOUT_FILENO, "RAFTKV_ENDPOINTS=%s\nETCD_ENDPOINTS=%s\n",
                options->advertise_clients, daemon->ports.etcd.url);
    notify_ready(&daemon->notify);
}

/* Without EtcdLifecycle=yes, the node reports readiness at its start, or as soon as it has decided
 * whether to create a cluster alone. */
static void follow_condition(struct daemon *daemon) {
    const struct node_condition condition = service_condition(node_service(daemon->node));

    etcd_port_follow(&daemon->ports.etcd, condition);
    if (daemon->notify.ready || node_is_bootstrapping(daemon->node))
        return;
    if (!daemon->options->etcd_lifecycle || !condition_refuses(condition, USE_REPORT_STARTED))
        report_ready(daemon);
    else if (!condition_has(condition, OBSTACLE_NO_LEADER))
        notify_catching_up(&daemon->notify);
}

/* ---- each turn of the loop ---- */

/* One job often leads to another, such as an apply to a read. The limit keeps the turn short. */
static void flush_node(struct daemon *daemon) {
    enum { ATTEMPTS_MAX = 3 };
    unsigned attempts = 0;

    do
        node_flush(daemon->node);
    while (daemon->phase == PHASE_RUNNING && attempts++ < ATTEMPTS_MAX &&
           lanes_attempt(&daemon->host.lanes));
}

static void end_of_turn(struct daemon *daemon) {
    if (daemon->phase == PHASE_RUNNING)
        stop_if_required(daemon);
    if (daemon->phase == PHASE_DRAINING)
        node_delay_stop(daemon->node, etcd_port_is_responding(&daemon->ports.etcd));
    if (daemon->phase <= PHASE_DRAINING)
        flush_node(daemon);
    if (daemon->phase == PHASE_RUNNING)
        follow_condition(daemon);
    advance(daemon);
}

/* Before the loop waits: timers have run. */
static void turn_prepare(uv_prepare_t *handle) {
    struct daemon *daemon = handle->data;

    end_of_turn(daemon);
    bus_loop_prepare(&daemon->ports.bus);
    lanes_start(&daemon->host.lanes);
}

/* After it has waited: sockets and lanes have had their say. */
static void turn_check(uv_check_t *handle) {
    end_of_turn(handle->data);
}

/* ---- status ---- */

static void describe(void *data, char *text, size_t size) {
    struct daemon *daemon = data;
    Raftkv__V1__MemberStatus *status = service_local_status(node_service(daemon->node));
    const char *standing = condition_standing(service_condition(node_service(daemon->node)));
    bool leaderless = !status->leader || !status->leader[0];

    if (standing)
        snprintf(text, size, "%s", standing);
    else if (status->state == RAFTKV__V1__STATE__STATE_LEADER)
        snprintf(text, size, "leader, term %" PRIu64 ", revision %" PRIu64, status->term,
                 status->applied_index);
    else
        snprintf(text, size, "%s %s%s, term %" PRIu64 ", revision %" PRIu64,
                 status->role == RAFTKV__V1__ROLE__ROLE_NONVOTER ? "non-voter" : "follower",
                 leaderless ? "without a leader" : "of ", leaderless ? "" : status->leader,
                 status->term, status->applied_index);
    for (size_t i = 0; i < status->n_alarms; i++)
        snprintf(text + strlen(text), size - strlen(text), "; %s", status->alarms[i]->message);
    raftkv__v1__member_status__free_unpacked(status, NULL);
}

static void status_changed(void *data) {
    struct daemon *daemon = data;

    bus_loop_status_changed(&daemon->ports.bus);
    if (daemon->phase == PHASE_RUNNING)
        notify_status_changed(&daemon->notify);
}

static void add_statistics(void *data, struct statistics *statistics) {
    struct daemon *daemon = data;

    ports_add_statistics(&daemon->ports, statistics);
    certificates_add_statistics(&daemon->certificates, statistics);
    process_add_statistics(statistics);
    statistics_add(statistics, STATISTIC_PROCESS_START, NULL, (uint64_t)daemon->started);
    statistics_add(statistics, STATISTIC_DISK_STALL, NULL,
                   lanes_longest(&daemon->host.lanes) / 1000000);
}

/* ---- starting ---- */

/* As the user who reads them again at a reload. */
static int open_certificates(struct daemon *daemon) {
    const struct options *options = daemon->options;
    struct failure failure;
    int r = options->etcd_lifecycle ? owner_try_to_become(options->data_directory, &failure) : owner_become(options->data_directory, &failure);

    if (r == 0)
        r = certificates_open(&daemon->certificates, options, daemon->start->file, &failure);
    return r != 0 ? refuse(r, &failure) : 0;
}

static int start_lanes(struct daemon *daemon) {
    int r = lanes_create_threads(&daemon->host.lanes);

    return r < 0 ? refuse_without_thread(r) : 0;
}

static int open_node(struct daemon *daemon) {
    struct node_options options = node_options(daemon->options);
    const char *file = daemon->start->file;
    struct start_timeout timeout;
    struct failure failure;
    int r;

    notify_starting("reading the log and the state");
    r = start_timeout_begin(&timeout, START_LOOK_MS);
    if (r < 0)
        return refuse_without_thread(r);
    guard_watch(options.data_directory, false, fatal); /* opening may replace the stores */
    r = source_record_check(daemon->options, file, &options.may_not_move, &failure);
    if (r == 0)
        r = start_check(daemon->start, &failure);
    if (r == 0)
        r = node_open(&daemon->node, &daemon->host.host, &options, &failure);
    start_timeout_end(&timeout);
    if (r == ERROR_CONFIGURATION_CONFLICT) {
        source_record_refuse(daemon->options, file, &failure);
        daemon->status = EX_CONFIG;
    }
    if (r == ERROR_ALREADY_EXISTS)
        daemon->status = EXIT_STATUS_WRONG_DIRECTORY;
    if (r != 0)
        return refuse(r, &failure);
    guard_watch(options.data_directory, true, fatal);
    host_uv_set_node(&daemon->host, daemon->node);
    service_set_observer(node_service(daemon->node), status_changed, daemon);
    configure_service(node_service(daemon->node), daemon->options);
    service_set_doors(node_service(daemon->node), add_statistics, daemon);
    certificates_watch(&daemon->certificates, node_service(daemon->node));
    renewal_start(&daemon->renewal, &daemon->host.host);
    rotating_start(&daemon->rotating, &daemon->ports, &daemon->renewal, &daemon->host.host, file);
    return 0;
}

static int open_ports(struct daemon *daemon, struct descriptor_shares descriptors) {
    struct failure failure;
    int r = ports_open(&daemon->ports, daemon->node, descriptors, &failure);

    host_uv_set_links(&daemon->host, daemon->ports.links); /* also to stop after a failure */
    if (r != 0)
        return refuse(r, &failure);
    cluster_crl_start(&daemon->crl, &daemon->ports, &daemon->certificates, &daemon->host.host);
    return 0;
}

static int open_bus(struct daemon *daemon) {
    const struct bus_options bus_options = {
        .address = daemon->start->bus,
        .name = daemon->options->name,
        .service = node_service(daemon->node),
    };
    struct failure failure;
    int r;

    if (!daemon->start->bus)
        return 0;
    r = bus_loop_open(&daemon->ports.bus, &daemon->loop, &bus_options, &failure);
    if (r == 0)
        return 0;
    if (daemon->start->bus_required)
        return refuse(r, &failure);
    journal(LOG_WARNING, "%s Only TCP is served until the bus is available.", failure.message);
    return 0;
}

/* ---- reloading ---- */

static void apply_reload(struct daemon *daemon) {
    struct certificates *newer = &daemon->reload.reading.newer;
    const struct options *options = daemon->options;
    struct node_options limits;

    if (reload_accepts_certificates(&daemon->reload.reading, &daemon->certificates) &&
        reload_options(daemon->options, daemon->start->file, daemon->start->report)) {
        limits = node_options(options);
        node_set_limits(daemon->node, &limits);
        configure_service(node_service(daemon->node), daemon->options);
        ports_reload(&daemon->ports, newer);
        certificates_replace(&daemon->certificates, newer);
        renewal_start(&daemon->renewal, &daemon->host.host);
        source_record_write_later(options, daemon->start->file, &daemon->host.host);
    }
    notify_reloaded(&daemon->notify);
}

static void begin_reload(struct daemon *daemon);

static void finish_reload(struct job *job) {
    struct daemon *daemon = container_of(job, struct daemon, reload.reading.job);
    /* A rotation may have installed newer files meanwhile. */
    bool is_outdated = daemon->reload.is_wanted_again ||
                       daemon->reload.replacements != daemon->certificates.reloads;

    if (daemon->phase == PHASE_RUNNING && !is_outdated)
        apply_reload(daemon);
    certificates_release(&daemon->reload.reading.newer);
    daemon->reload.runs = false;
    if (daemon->phase == PHASE_RUNNING && is_outdated)
        begin_reload(daemon);
}

static void begin_reload(struct daemon *daemon) {
    daemon->reload.is_wanted_again = daemon->reload.runs;
    if (daemon->reload.runs)
        return;
    daemon->reload.runs = true;
    daemon->reload.replacements = daemon->certificates.reloads;
    reload_read_certificates(&daemon->reload.reading, daemon->options, daemon->start->file,
                             &daemon->host.host, finish_reload);
}

static void told_to_reload(uv_signal_t *handle, int) {
    struct daemon *daemon = handle->data;

    if (daemon->phase != PHASE_RUNNING)
        return;
    if (daemon->notify.ready)
        notify_reloading();
    begin_reload(daemon);
}

/* ---- the whole ---- */

static void init_handles(struct daemon *daemon) {
    check(uv_loop_init(&daemon->loop) == 0);
    host_uv_init(&daemon->host, &daemon->loop, fatal);
    notify_init(&daemon->notify, &daemon->loop, &daemon->host.lanes, describe, daemon);
    renewal_init(&daemon->renewal, &daemon->loop, &daemon->certificates, daemon->options);
    daemon->ports = (struct ports){
        .loop = &daemon->loop, .options = daemon->options, .certificates = &daemon->certificates};
    refresh_init(&daemon->refresh, &daemon->ports, &daemon->certificates);
    check(uv_prepare_init(&daemon->loop, &daemon->prepare) == 0);
    check(uv_check_init(&daemon->loop, &daemon->check) == 0);
    check(uv_signal_init(&daemon->loop, &daemon->terminate) == 0);
    check(uv_signal_init(&daemon->loop, &daemon->interrupt) == 0);
    check(uv_signal_init(&daemon->loop, &daemon->hang_up) == 0);
    daemon->prepare.data = daemon->check.data = daemon;
    daemon->terminate.data = daemon->interrupt.data = daemon->hang_up.data = daemon;
    check(uv_prepare_start(&daemon->prepare, turn_prepare) == 0);
    check(uv_check_start(&daemon->check, turn_check) == 0);
}

static void report_start(struct daemon *daemon) {
    struct service *service = node_service(daemon->node);
    const char *name = node_identity(daemon->node)->name;
    struct failure outside;

    if (daemon->options->etcd_lifecycle) {
        journal(LOG_INFO, "%s has started. It accepts clients once it is a member and has a leader.",
                daemon->options->name);
        notify_status_changed(&daemon->notify);
    } else if (!node_is_bootstrapping(daemon->node)) {
        report_ready(daemon);
    }
    if (strcmp(name, daemon->options->name) != 0)
        journal(LOG_NOTICE,
                "Only etcd's clients see the name %s. For raftkvctl and in the log, this member "
                "remains %s.",
                daemon->options->name, name);
    if (condition_has(service_condition(service), OBSTACLE_NEW) &&
        service_check_use(service, USE_WAIT_FOR_LEADER, &outside) != 0)
        journal(LOG_NOTICE, "%s", outside.message);
}

/* Only once the node listens, so that a failed start with a wrong address changes nothing. */
static void record_address(const struct options *options) {
    char recorded[ADDRESS_MAX + 1];
    int r = 0;

    last_address_read(options->data_directory, recorded);
    if (options->etcd_rules || recorded[0])
        r = last_address_write(options->data_directory, options->advertise_peers);

    if (r < 0)
        journal(LOG_WARNING,
                "Cannot record the peer address in %s: %s. Keep --initial-advertise-peer-urls for "
                "the next start.",
                options->data_directory, strerror(-r));
}

/* Recovery and the look-up of the names to listen at run with the usual effect of signals: both
 * may take long, and may be ended at any time; only a reload is nothing then. The ports open when
 * the node can answer. */
static void start(struct daemon *daemon) {
    const struct options *options = daemon->options;
    struct descriptor_shares descriptors = descriptors_divide(options);
    bool listening;

    signal(SIGHUP, SIG_IGN);
    if (start_lanes(daemon) < 0 || open_certificates(daemon) < 0 || open_node(daemon) < 0) {
        if (daemon->status == EXIT_SUCCESS)
            daemon->status = EXIT_FAILURE;
        daemon->phase = PHASE_DRAINED;
        return;
    }
    listening = open_ports(daemon, descriptors) == 0;
    check(uv_signal_start(&daemon->terminate, told_to_stop, SIGTERM) == 0);
    check(uv_signal_start(&daemon->interrupt, told_to_stop, SIGINT) == 0);
    if (!listening || open_bus(daemon) < 0) {
        daemon->status = EXIT_FAILURE;
        begin_stop(daemon, 0);
        return;
    }
    check(uv_signal_start(&daemon->hang_up, told_to_reload, SIGHUP) == 0);
    record_address(options);
    source_record_write(options, daemon->start->file);
    refresh_start(&daemon->refresh, &daemon->host.host);
    ports_warn_of_listeners(&daemon->ports);
    report_start(daemon);
}

int daemon_run(const struct daemon_start *how) {
    const time_t started = time(NULL);
    struct daemon daemon;

    do {
        daemon = (struct daemon){
            .start = how, .options = how->options, .status = EXIT_SUCCESS, .started = started};
        init_handles(&daemon);
        start(&daemon);
        check(uv_run(&daemon.loop, UV_RUN_DEFAULT) == 0);
        close_stop_signals(&daemon);
        check(uv_loop_close(&daemon.loop) == 0);
    } while (daemon.reopens);
    if (daemon.status == EXIT_SUCCESS)
        journal(LOG_INFO, "%s has stopped", how->options->name);
    return daemon.status;
}
