/* One object for each watch, /org/raftkv1/watch/N: dbus/org.raftkv1.Watch.xml. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "api/dbus/core/errors.h"
#include "api/dbus/interfaces/interfaces.h"
#include "base/starts_with.h"

/* Returns 0 if this is not the path of a watch. */
static uint64_t number_of(const char *path) {
    const char *name = path + strlen(WATCHES_PATH "/");

    if (!starts_with(path, WATCHES_PATH "/") || *name == '0' ||
        name[strspn(name, "0123456789")] != 0)
        return 0;
    return strtoull(name, NULL, 10);
}

int watch_objects_add(struct method_call *call, sd_bus_message **ret) {
    uint64_t number = ++call->bus->watches_ever;
    _cleanup_free_ char *path = xasprintf(WATCHES_PATH "/%" PRIu64, number);
    struct failure failure;
    int r;

    if (bus_watches_add(&call->sender->watches, number, TAKE(call->request),
                        call->method->mapped->text, &failure) != 0)
        return failure_answer(call->message, &failure, ret);
    r = sd_bus_message_new_method_return(call->message, ret);
    return r < 0 ? r : sd_bus_message_append(*ret, "o", path);
}

/* ---- the objects ---- */

/* Returns NULL if the watch belongs to another connection, or has ended. */
static struct bus_watch *own_watch(const struct method_call *call) {
    return bus_watches_find(&call->sender->watches,
                            number_of(sd_bus_message_get_path(call->message)));
}

static int refuse(const struct method_call *call, sd_bus_message **ret) {
    struct failure failure;

    failure_set(&failure, ERROR_PERMISSION_DENIED, "This watch belongs to another connection.");
    return failure_answer(call->message, &failure, ret);
}

static int act_start(struct method_call *call, sd_bus_message **ret) {
    struct bus_watch *watch = own_watch(call);
    struct failure failure;

    if (!watch)
        return refuse(call, ret);
    if (bus_watch_start(&call->sender->watches, watch, call->message, &failure) != 0)
        return failure_answer(call->message, &failure, ret);
    return 0;
}

static int act_stop(struct method_call *call, sd_bus_message **ret) {
    struct bus_watch *watch = own_watch(call);
    uint64_t revision;
    int r;

    if (!watch)
        return refuse(call, ret);
    revision = bus_watch_stop(&call->sender->watches, watch);
    r = sd_bus_message_new_method_return(call->message, ret);
    return r < 0 ? r : sd_bus_message_append(*ret, "t", revision);
}

static int act_count(struct method_call *call, sd_bus_message **ret) {
    const struct bus_watch *watch = own_watch(call);
    int r;

    if (!watch)
        return refuse(call, ret);
    r = sd_bus_message_new_method_return(call->message, ret);
    return r < 0 ? r : sd_bus_message_append(*ret, "t", bus_watch_signal_count(watch));
}

static int read_progress(sd_bus_message *message, Raftkv__V1__Request *request) {
    request->body_case = RAFTKV__V1__REQUEST__BODY_WATCH_PROGRESS;
    request->watch_progress = xmalloc(sizeof *request->watch_progress);
    raftkv__v1__watch_progress_request__init(request->watch_progress);
    return sd_bus_message_read(message, "t", &request->watch_progress->min_revision);
}

static int act_progress(struct method_call *call, sd_bus_message **ret) {
    struct bus_watch *watch = own_watch(call);
    struct failure failure;

    if (!watch)
        return refuse(call, ret);
    if (bus_watch_request_progress(&call->sender->watches, watch, &call->request, call->message,
                                   &failure) != 0)
        return failure_answer(call->message, &failure, ret);
    return 0;
}

static const struct method methods[] = {
    {.member = "Start", .kind = METHOD_LOOK, .act = act_start},
    {.member = "StartNumbered", .kind = METHOD_LOOK, .act = act_start},
    {.member = "GetSignalCount", .kind = METHOD_LOOK, .act = act_count},
    {.member = "Stop", .kind = METHOD_LOOK, .act = act_stop},
    {.member = "RequestProgress", .kind = METHOD_LOOK, .read = read_progress, .act = act_progress},
    {.member = NULL},
};

static int handle(sd_bus_message *message, void *userdata, sd_bus_error *) {
    return method_call_arrived(userdata, message, methods);
}

/* clang-format off */
const sd_bus_vtable watch_vtable[] = {
    SD_BUS_VTABLE_START(0),
    SD_BUS_METHOD_WITH_ARGS("Start", SD_BUS_NO_ARGS, SD_BUS_RESULT("t", revision),
                            handle, SD_BUS_VTABLE_UNPRIVILEGED),
    SD_BUS_METHOD_WITH_ARGS("StartNumbered", SD_BUS_NO_ARGS, SD_BUS_RESULT("t", revision),
                            handle, SD_BUS_VTABLE_UNPRIVILEGED),
    SD_BUS_METHOD_WITH_ARGS("GetSignalCount", SD_BUS_NO_ARGS, SD_BUS_RESULT("t", count),
                            handle, SD_BUS_VTABLE_UNPRIVILEGED),
    SD_BUS_METHOD_WITH_ARGS("Stop", SD_BUS_NO_ARGS, SD_BUS_RESULT("t", revision),
                            handle, SD_BUS_VTABLE_UNPRIVILEGED),
    SD_BUS_METHOD_WITH_ARGS("RequestProgress", SD_BUS_ARGS("t", min_revision),
                            SD_BUS_RESULT("t", revision), handle, SD_BUS_VTABLE_UNPRIVILEGED),
    SD_BUS_SIGNAL_WITH_ARGS("Changed", SD_BUS_ARGS("aa{sv}", events, "t", revision, "b", more), 0),
    SD_BUS_SIGNAL_WITH_ARGS("NumberedChanged",
                            SD_BUS_ARGS("t", number, "aa{sv}", events, "t", revision, "b", more), 0),
    SD_BUS_SIGNAL_WITH_ARGS("LeaderAvailable", SD_BUS_ARGS("b", available), 0),
    SD_BUS_SIGNAL_WITH_ARGS("Ended",
                            SD_BUS_ARGS("s", error, "s", message, "t", resume_revision), 0),
    SD_BUS_VTABLE_END,
};
/* clang-format on */

static int exists(sd_bus *, const char *path, const char *, void *userdata, void **ret_found,
                  sd_bus_error *) {
    struct bus *bus = userdata;
    uint64_t number = number_of(path);
    struct sender *sender;

    TAILQ_FOREACH (sender, &bus->senders.list, entry) {
        if (!bus_watches_find(&sender->watches, number))
            continue;
        *ret_found = bus;
        return 1;
    }
    return 0;
}

int watch_objects_export(struct bus *bus) {
    return sd_bus_add_fallback_vtable(bus->connection, NULL, WATCHES_PATH, WATCH_INTERFACE,
                                      watch_vtable, exists, bus);
}
