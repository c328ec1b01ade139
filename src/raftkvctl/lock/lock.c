/* lock and elect. The elected candidate has the oldest key below elections/NAME/. */
#include <inttypes.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "library/internal.h"
#include "proto/bytes.h"
#include "raftkvctl/lock/holder.h"
#include "raftkvctl/lock/lock.h"
#include "raftkvctl/output/json.h"
#include "raftkvctl/output/text.h"
#include "raftkvctl/transport/follow.h"

static void print_item(const struct output *output, const struct raftkv_item *item,
                       uint64_t revision) {
    Raftkv__V1__GetResponse response = RAFTKV__V1__GET_RESPONSE__INIT;
    Raftkv__V1__KeyValue message = RAFTKV__V1__KEY_VALUE__INIT;

    message.key = bytes_field(item->key.data, item->key.size);
    message.value = bytes_field(item->value.data, item->value.size);
    message.create_revision = item->create_revision;
    message.modify_revision = item->modify_revision;
    message.version = item->version;
    message.lease = item->lease;
    response.item = &message;
    response.revision = revision;
    output_get(output, &response, false);
}

/* ---- --show: uses list requests, so that it also works over D-Bus ---- */

static void keep_oldest(struct raftkv_item *oldest, const Raftkv__V1__ListResponse *page,
                        const char *folder) {
    for (size_t i = 0; i < page->n_items; i++) {
        const struct raftkv_item item = item_of(page->items[i]);

        if (lock_key_is_nested(&item, strlen(folder)) ||
            (oldest->create_revision > 0 && oldest->create_revision <= item.create_revision))
            continue;
        item_deinit(oldest);
        *oldest = item_duplicate(&item);
    }
}

static int show(struct invocation *invocation, const char *folder) {
    _cleanup_(response_free) Response *page = NULL;
    _cleanup_(item_deinit) struct raftkv_item oldest = {0};
    uint64_t revision = 0;

    do {
        _cleanup_(response_free) Response *last = TAKE(page);
        Raftkv__V1__ListRequest body = RAFTKV__V1__LIST_REQUEST__INIT;
        int status;

        body.prefix = bytes_field_of(folder);
        if (last)
            body.continuation = last->list->continuation;
        status = invocation_call(invocation, REQUEST_OF(LIST, list, &body), &page);
        if (status != 0)
            return status;
        if (!last)
            revision = page->list->revision;
        keep_oldest(&oldest, page->list, folder);
    } while (page->list->continuation.len > 0);
    if (oldest.create_revision == 0)
        return fail_code(invocation, ERROR_NOT_FOUND, "Nobody is elected at revision %" PRIu64 ".",
                         revision);
    print_item(&invocation->output, &oldest, revision);
    return 0;
}

/* ---- --follow: a mirror ---- */

struct follower {
    struct invocation *invocation;
    struct raftkv_mirror *mirror;
    bool started;
    struct raftkv_item shown; /* the candidate printed last; zeroed: none */
};

/* Prints the elected candidate, whose key is `item`. `item` is NULL if none is elected. */
static void print_line(const struct output *output, const struct raftkv_item *item,
                       uint64_t revision) {
    if (!output->json) {
        _cleanup_free_ char *line = item ? text_escape(item->value.data, item->value.size) : NULL;

        fprintf(output->file, "%s\n", line ? line : "");
    } else if (item) {
        print_item(output, item, revision);
    } else {
        struct json_object *object = json_object_new_object();

        json_add_boolean(object, "elected", false);
        json_add_number(object, "revision", revision);
        json_print(output, object);
    }
}

static bool is_shown(const struct raftkv_item *shown, const struct raftkv_item *item) {
    if (!item)
        return shown->create_revision == 0;
    return item->create_revision == shown->create_revision &&
           bytes_compare((struct bytes){item->value.data, item->value.size},
                         (struct bytes){shown->value.data, shown->value.size}) == 0;
}

/* Prints a line when the elected candidate changes. The first line always names a candidate,
 * because scripts use "| head -n 1" to wait for one. */
static void on_exact(void *data, uint64_t revision) {
    struct follower *follower = data;
    const struct output *output = &follower->invocation->output;
    const struct raftkv_item *item = raftkv_mirror_oldest(follower->mirror);
    bool has_changed = !is_shown(&follower->shown, item);

    if (follower->started && !has_changed)
        return;
    if (!item && output->terminal)
        notice("nobody is elected.");
    if (has_changed)
        print_line(output, item, revision);
    follower->started = true;
    item_deinit(&follower->shown);
    follower->shown = item ? item_duplicate(item) : (struct raftkv_item){0};
}

/* Runs the mirror until a signal arrives, the output is closed or the mirror fails. */
static void run_mirror(struct follower *follower, struct raftkv_client *client) {
    _cleanup_close_ int signals = follow_catch_signals(NULL);
    struct pollfd entries[] = {{.fd = raftkv_client_descriptor(client), .events = POLLIN},
                               {.fd = signals, .events = POLLIN},
                               {.fd = STDOUT_FILENO}};
    bool no_leader = false;

    while (follow_flush(follower->invocation->output.file)) {
        if (raftkv_mirror_failure(follower->mirror))
            return;
        if (poll(entries, 3, -1) > 0 && (entries[1].revents || entries[2].revents))
            return;
        login_refresh(&follower->invocation->route->login, client);
        raftkv_client_process(client);
        if (!raftkv_mirror_failure(follower->mirror))
            follow_report_leader(&no_leader, raftkv_mirror_no_leader(follower->mirror));
    }
}

static int follow(struct invocation *invocation, const char *folder) {
    const struct mirror_options options = {.limit_ms = invocation->arguments->timeout_ms,
                                           .exact = on_exact};
    struct follower follower = {.invocation = invocation};
    struct raftkv_client *client;
    struct failure failure = {0};
    int r = transport_tcp_client(invocation->transport, &client, &failure);

    if (r < 0)
        return fail_call(invocation, r, NULL, &failure);
    follower.mirror = mirror_new(client, raftkv_prefix(folder), options, NULL, &follower);
    run_mirror(&follower, client);
    if (raftkv_mirror_failure(follower.mirror))
        r = transport_tcp_result(client, raftkv_mirror_failure(follower.mirror), &failure);
    raftkv_mirror_free(follower.mirror);
    item_deinit(&follower.shown);
    return fail_call(invocation, r, NULL, &failure);
}

/* Runs elect --show or --follow. Returns an exit status. */
static int show_elected(struct invocation *invocation, const struct arguments *arguments) {
    _cleanup_free_ char *folder = xasprintf("elections/%s/", arguments->positional[0]);

    return arguments->follow ? follow(invocation, folder) : show(invocation, folder);
}

/* ---- the arguments ---- */

static const char *wrong_name(const struct arguments *arguments) {
    const char *name = arguments->positional[0];

    if (arguments->command_at != 1)
        return "expected exactly one NAME; put \"--\" between it and the command.";
    if (!*name)
        return "NAME must not be empty.";
    if (arguments->bus && (arguments->flags & COMMAND_NEEDS_TCP))
        return "locks and elections work only over TCP; remove --bus=.";
    return NULL;
}

int run_lock(struct invocation *invocation, const struct arguments *arguments) {
    const char *wrong = wrong_name(arguments);
    _cleanup_free_ char *value = NULL;
    char **words = arguments->positional + 1;

    if (wrong || arguments->positional_count < 2)
        return fail_usage(invocation, "%s",
                          wrong ? wrong : "lock requires a command after \"--\".");
    /* Omit the command's arguments, which may be secret. */
    value = contender_describe(words[0]);
    return holder_run(invocation, (struct claim){.folder = "locks",
                                                 .name = arguments->positional[0],
                                                 .value = value,
                                                 .words = words});
}

int run_elect(struct invocation *invocation, const struct arguments *arguments) {
    const char *wrong = wrong_name(arguments);
    bool has_command = arguments->positional_count > 1;
    const struct claim claim = {.folder = "elections",
                                .name = arguments->positional[0],
                                .value = arguments->value,
                                .words = has_command ? arguments->positional + 1 : NULL};

    if ((arguments->value != NULL) + arguments->show + arguments->follow != 1)
        return fail_usage(invocation,
                          "elect requires exactly one of --value=, --show and --follow.");
    if (has_command && !arguments->value)
        return fail_usage(invocation, "elect runs a command only with --value=.");
    if (wrong)
        return fail_usage(invocation, "%s", wrong);
    if (!arguments->value)
        return show_elected(invocation, arguments);
    return holder_run(invocation, claim);
}
