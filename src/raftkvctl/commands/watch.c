/* watch: shows each change of some keys, or runs a command for it. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/environment.h"
#include "base/limits.h"
#include "base/memory.h"
#include "base/shortage.h"
#include "raftkvctl/commands/commands.h"
#include "raftkvctl/core/hints.h"
#include "raftkvctl/dbus/bus.h"
#include "raftkvctl/output/text.h"
#include "raftkvctl/process/command.h"
#include "raftkvctl/transport/follow.h"
#include "tls/user.h"

/* The command that is run for each event. */
struct watch_command {
    char **words;         /* ends with NULL */
    struct output output; /* how an event is written as JSON to its standard input */
    bool keys_only, previous, kill_descendants;
    int signals;   /* a signalfd with SIGINT and SIGTERM, which are blocked here */
    sigset_t mask; /* the command's signal mask */
};

enum { VARIABLE_MAX = 64 * 1024 }; /* the kernel's limit is 128 KiB */
enum { COMMAND_FAILED = 1 };

/* The reason for one run of the command. */
struct occasion {
    const char *name; /* for RAFTKV_EVENT */
    uint64_t revision;
    const Raftkv__V1__Event *event; /* NULL: the start, or a batch of changes */
};

/* ---- the command's environment and input ---- */

/* Sets the environment variable `name` to `bytes`. If the bytes are too long or contain NUL, unsets
 * the variable and returns false. */
static bool set_bytes(const char *name, const ProtobufCBinaryData *bytes) {
    char text[VARIABLE_MAX + 1];

    unsetenv(name);
    if (bytes->len > VARIABLE_MAX || (bytes->len > 0 && memchr(bytes->data, 0, bytes->len)))
        return false;
    snprintf(text, sizeof text, "%.*s", (int)bytes->len,
             bytes->len > 0 ? (const char *)bytes->data : "");
    return setenv(name, text, true) == 0;
}

static void set_number(const char *name, uint64_t number) {
    char text[21];

    snprintf(text, sizeof text, "%" PRIu64, number);
    setenv(name, text, true);
}

static void set_environment(const struct watch_command *command, const struct occasion *occasion) {
    const Raftkv__V1__Event *event = occasion->event;
    const Raftkv__V1__KeyValue *item = event ? event->item : NULL;
    const char *private_key = tls_choice_of_environment(OWN_ENVIRONMENT).key;

    if (private_key)
        setenv(TLS_VARIABLE_KEY_FILE, private_key, true);
    setenv("RAFTKV_EVENT", occasion->name, true);
    set_number("RAFTKV_REVISION", occasion->revision);
    unsetenv("RAFTKV_KEY");
    unsetenv("RAFTKV_KEY_BASE64");
    unsetenv("RAFTKV_VALUE");
    unsetenv("RAFTKV_PREVIOUS");
    if (!event)
        return;
    if (!set_bytes("RAFTKV_KEY", &item->key)) {
        _cleanup_free_ char *encoded = text_base64(item->key.data, item->key.len);

        setenv("RAFTKV_KEY_BASE64", encoded, true);
    }
    if (event->kind == RAFTKV__V1__EVENT_KIND__EVENT_KIND_PUT && !command->keys_only)
        set_bytes("RAFTKV_VALUE", &item->value);
    if (event->previous && !event->previous_lost)
        set_bytes("RAFTKV_PREVIOUS", &event->previous->value);
}

/* Returns a descriptor for the command's standard input, which holds `event` unless that is NULL.
 * It is a file in memory, because writing to a pipe would block if the command does not read it. */
static int make_input(const struct watch_command *command, const Raftkv__V1__Event *event) {
    int fd = memfd_create("event", MFD_CLOEXEC), copy;
    struct output output = command->output;

    if (fd < 0)
        return -errno;
    if (!event)
        return fd;
    copy = fcntl(fd, F_DUPFD_CLOEXEC, 3);
    output.file = copy < 0 ? NULL : fdopen(copy, "w");
    if (!output.file) {
        close(fd);
        return -ENOMEM;
    }
    if (output.json)
        output_event(&output, event, command->keys_only, command->previous);
    else if (event->item->value.len > 0)
        fwrite(event->item->value.data, 1, event->item->value.len, output.file);
    fclose(output.file);
    lseek(fd, 0, SEEK_SET);
    return fd;
}

/* ---- running the command ---- */

struct execution {
    const struct watch_command *command;
    const struct occasion *occasion;
};

/* Sets the variables only in the forked process that starts the command. The watch's own
 * environment must not change, because the watch reads it whenever it connects. */
static int set_up_command(const void *data) {
    const struct execution *execution = data;

    set_environment(execution->command, execution->occasion);
    return 0;
}

/*
 * Runs the command and waits for it. A non-zero exit status is reported, but does not end the
 * watch. Returns 0, COMMAND_FAILED, or a negative errno if it cannot be started. A signal that
 * arrives meanwhile is forwarded, and raised again for the caller afterwards.
 */
static int watch_command_run(const struct watch_command *command, const struct occasion *occasion) {
    const struct job_command job = {.words = command->words,
                                    .input = make_input(command, occasion->event),
                                    .mask = command->mask,
                                    .kill_descendants = command->kill_descendants,
                                    .set_up = set_up_command,
                                    .data = &(struct execution){command, occasion}};
    _cleanup_free_ char *result = NULL;
    struct job_outcome outcome;
    int r;

    if (job.input < 0)
        return job.input;
    r = job_command_run(&job, &outcome);
    close(job.input);
    if (r < 0 || outcome.wait_status == 0)
        return r;
    result = job_outcome_describe(&outcome);
    notice("%s %s, at revision %" PRIu64 ".", command->words[0], result, occasion->revision);
    return COMMAND_FAILED;
}

/* ---- the watch ---- */

struct watch {
    struct invocation *invocation;
    struct watch_command command; /* without words: events are printed */
    int status;                   /* if non-zero, the exit status */

    /* For --initial and --batch. */
    struct follow *follow;
    struct occasion pending; /* due at follow->wake_at */
    uint64_t retry_ms;       /* 0: the last run succeeded */
};

/* Runs the command. If it cannot be started for lack of descriptors, processes or memory, keeps
 * retrying until it starts or a signal ends the watch. */
static int run_command(struct watch *watch, const struct occasion *occasion) {
    struct pollfd signals = {.fd = watch->command.signals, .events = POLLIN};
    int r = watch_command_run(&watch->command, occasion);

    if (is_shortage(r))
        job_warn_of_shortage(watch->command.words, r);
    while (is_shortage(r) && poll(&signals, 1, JOB_SHORTAGE_PAUSE_MS) <= 0)
        r = watch_command_run(&watch->command, occasion);
    if (r < 0)
        watch->status =
            fail_local(watch->invocation, "%s: %s", watch->command.words[0], strerror(-r));
    return r;
}

/* Runs the command for --initial or --batch, and schedules a retry if it fails. Such a command
 * reads the keys itself, so it is safe to repeat. Without a retry, its result would stay out of
 * date until the next change. */
static bool run_pending(void *data) {
    struct watch *watch = data;
    int r = run_command(watch, &watch->pending);

    if (r != COMMAND_FAILED) {
        watch->retry_ms = watch->follow->wake_at = 0;
        return r == 0;
    }
    watch->retry_ms = job_retry_delay(watch->retry_ms);
    watch->follow->wake_at =
        transport_now() + MAX(watch->retry_ms, watch->invocation->arguments->batch_ms);
    return true;
}

static bool run_initial(void *data, uint64_t revision) {
    struct watch *watch = data;

    watch->pending = (struct occasion){.name = "initial", .revision = revision};
    return run_pending(watch);
}

/* Schedules a run of the command for --batch. Later changes do not postpone that run, so a steady
 * stream of them cannot prevent it. */
static bool add_to_batch(void *data, Raftkv__V1__Event *const *events, size_t count) {
    struct watch *watch = data;
    uint64_t due = transport_now() + watch->invocation->arguments->batch_ms;

    watch->pending =
        (struct occasion){.name = "batch", .revision = events[count - 1]->item->modify_revision};
    if (watch->follow->wake_at == 0 || due < watch->follow->wake_at)
        watch->follow->wake_at = due;
    return true;
}

static bool print_events(struct watch *watch, Raftkv__V1__Event *const *events, size_t count) {
    const struct arguments *arguments = watch->invocation->arguments;
    const struct output *output = &watch->invocation->output;

    for (size_t i = 0; i < count; i++)
        output_event(output, events[i], arguments->keys_only, arguments->previous);
    return follow_flush(output->file);
}

static bool take(void *data, Raftkv__V1__Event *const *events, size_t count) {
    struct watch *watch = data;
    struct pollfd signals = {.fd = watch->command.signals, .events = POLLIN};

    if (!watch->command.words)
        return print_events(watch, events, count);
    for (size_t i = 0; i < count && poll(&signals, 1, 0) == 0; i++) {
        bool is_put = events[i]->kind == RAFTKV__V1__EVENT_KIND__EVENT_KIND_PUT;
        const struct occasion occasion = {.name = is_put ? "put" : "delete",
                                          .revision = events[i]->item->modify_revision,
                                          .event = events[i]};

        if (run_command(watch, &occasion) < 0)
            return false;
    }
    return true;
}

/* Sets the keys and the range to watch. */
static int fill(Raftkv__V1__WatchRequest *request, const struct arguments *arguments,
                ProtobufCBinaryData *keys, Raftkv__V1__KeyRange **range) {
    raftkv__v1__key_range__init(*range);
    for (int i = 0; i < arguments->command_at; i++)
        keys[i] = bytes_field_of(arguments->positional[i]);
    request->keys = keys;
    request->n_keys = (size_t)arguments->command_at;
    if (arguments->prefix)
        (*range)->prefix = bytes_field_of(arguments->prefix);
    if (arguments->from)
        (*range)->from = bytes_field_of(arguments->from);
    if (arguments->to)
        (*range)->to = bytes_field_of(arguments->to);
    request->ranges = range;
    request->n_ranges = arguments->prefix || arguments->from || arguments->to;
    request->from_revision = arguments->from_revision;
    request->keys_only = arguments->keys_only || arguments->batch_ms > 0;
    request->previous = arguments->previous;
    return request->n_keys + request->n_ranges > 0 ? 0 : -EINVAL;
}

static int run(struct watch *watch, struct follow *follow) {
    struct failure failure = {0};
    int r;

    watch->follow = follow;
    watch->command.signals = follow->signals = follow_catch_signals(&watch->command.mask);
    if (follow->signals < 0)
        return fail_local(watch->invocation, "%s", strerror(errno));
    r = follow->route->bus ? follow_over_bus(follow, &failure) : follow_over_tcp(follow, &failure);
    close(follow->signals);
    if (r == ENDED)
        return watch->status;
    if (r != ERROR_COMPACTED && follow->next > 0 && !follow->start && follow->wake_at == 0)
        watch->invocation->failure.advice =
            xasprintf("raftkvctl: to resume, use --from-revision=%" PRIu64 ".\n", follow->next);
    return fail_call(watch->invocation, r, NULL, &failure);
}

int run_watch(struct invocation *invocation, const struct arguments *arguments) {
    Raftkv__V1__WatchRequest request = RAFTKV__V1__WATCH_REQUEST__INIT;
    _cleanup_free_ ProtobufCBinaryData *keys =
        xcalloc((size_t)arguments->command_at + 1, sizeof *keys);
    Raftkv__V1__KeyRange range, *ranges[] = {&range};
    char **words = arguments->positional + arguments->command_at;
    bool runs = arguments->command_at < arguments->positional_count;
    struct watch watch = {
        .invocation = invocation,
        .command = {.words = runs ? words : NULL,
                    .output = invocation->output,
                    .keys_only = arguments->keys_only,
                    .previous = arguments->previous,
                    .kill_descendants = arguments->kill_descendants},
    };
    struct follow follow = {
        .route = invocation->route,
        .request = &request,
        .timeout_ms = arguments->timeout_ms,
        .output = runs ? -1 : STDOUT_FILENO,
        .take = arguments->batch_ms > 0 ? add_to_batch : take,
        .start = arguments->initial ? run_initial : NULL,
        .wake = run_pending,
        .data = &watch,
    };

    if (fill(&request, arguments, keys, ranges) < 0)
        return fail_usage(
            invocation, "watch requires KEY, --prefix=, --from= or --to=. An empty prefix selects "
                        "all keys.");
    /* The node cannot even decode a request with very many keys. */
    if (request.n_keys + request.n_ranges > WATCH_KEYS_MAX)
        return fail_code(invocation, ERROR_INVALID_ARGUMENT,
                         "The watch has %zu keys and ranges; the limit is %d.",
                         request.n_keys + request.n_ranges, WATCH_KEYS_MAX);
    if (!runs && (arguments->initial || arguments->batch_ms > 0))
        return fail_usage(invocation, "--initial and --batch require a command after \"--\".");
    for (int i = 0; i < arguments->command_at; i++) {
        _cleanup_free_ char *hint = hint_for_prefix("watch", arguments->positional[i]);

        fputs(hint, stderr);
    }
    if (runs)
        route_export(invocation->route);
    return run(&watch, &follow);
}
