#include "api/dbus/core/authorize.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "api/dbus/core/actions.h"
#include "api/dbus/core/connection.h"
#include "api/dbus/core/polkit.h"
#include "proto/dbus/origin.h"

static void deny(struct method_call *call, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

static void deny(struct method_call *call, const char *format, ...) {
    char reason[256];
    struct failure failure;
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(reason, sizeof reason, format, arguments);
    va_end(arguments);
    failure_set(&failure, ERROR_PERMISSION_DENIED, "%s", reason);
    call->decided(call, &failure);
}

/* What polkit has to permit next. */
static const char *action_of(const struct method_call *call) {
    return actions_of(call->request, call->permission).names[call->permitted];
}

/* The first call of the sender that is neither begun nor answered. */
static struct method_call *first_waiting(struct sender *sender) {
    struct method_call *call;

    TAILQ_FOREACH(call, &sender->calls, entry)
    if (call->request)
        return call;
    return NULL;
}

static void advance(struct sender *sender);

static bool allows_dialog(const struct method_call *call) {
    return sd_bus_message_get_allow_interactive_authorization(call->message) > 0;
}

/* The answer is about the first call that waits: calls keep their order, and none leaves without
 * its sender. */
static void on_polkit(void *data, enum polkit_answer answer) {
    struct sender *sender = data;
    struct method_call *call = first_waiting(sender);

    check(call);
    sender->question = NULL;
    switch (answer) {
    case POLKIT_YES:
        call->dialog = false;
        if (!actions_of(call->request, call->permission).names[++call->permitted])
            call->decided(call, NULL);
        break;
    case POLKIT_NO:
        deny(call, "polkit denied the action %s.", action_of(call));
        break;
    case POLKIT_CHALLENGE:
        if (allows_dialog(call) && !call->dialog) {
            call->dialog = true;
            break;
        }
        deny(call, "The action %s requires interactive authentication.", action_of(call));
        break;
    case POLKIT_ABSENT:
        deny(call, "polkit is not responding. Only root and the user that raftkvd runs as may do "
                   "this without it.");
        break;
    }
    advance(sender);
}

static bool is_trusted(const struct sender *sender) {
    return sender->user == 0 || sender->user == geteuid();
}

struct asker authorize_asker(const struct sender *sender) {
    return (struct asker){.account = sender->user, .machine = is_trusted(sender)};
}

/* Decides on calls in their order, up to the first that polkit has to be asked about. */
static void advance(struct sender *sender) {
    struct method_call *call;
    int r;

    while (!sender->question && (call = first_waiting(sender))) {
        if (is_trusted(sender)) {
            call->decided(call, NULL);
            continue;
        }
        if (!sender->bus->has_polkit) {
            deny(call, "Only root and the user that raftkvd runs as may do this.");
            continue;
        }
        r = polkit_ask(&sender->bus->polkit, sender->share, sender->name, action_of(call),
                       call->dialog, on_polkit, sender, &sender->question);
        if (r == ERROR_BUSY)
            return; /* authorize_waiting() goes on */
        if (r < 0)
            deny(call, "Cannot send the authorization request to polkit.");
    }
}

static bool is_open(const struct method_call *call) {
    return call->kind == METHOD_LOOK || call->kind == METHOD_AWAIT;
}

static struct method_call *first_open(struct sender *sender) {
    struct method_call *call;

    TAILQ_FOREACH(call, &sender->calls, entry)
    if (call->request && is_open(call))
        return call;
    return NULL;
}

/* Calls that have waited to learn whose they are. What anyone may call does not wait for polkit. */
static void begin_identified(struct sender *sender, uint32_t user) {
    struct method_call *call;

    sender_identify(sender, user);
    sender->watches.asker = authorize_asker(sender);
    while ((call = first_open(sender)))
        call->decided(call, NULL);
    advance(sender);
}

static void deny_all(struct sender *sender) {
    struct method_call *call;

    while ((call = first_waiting(sender)))
        deny(call, "The bus did not report the caller's user ID.");
}

static int on_user(sd_bus_message *reply, void *userdata, sd_bus_error *error) {
    struct sender *sender = userdata;
    uint32_t user;

    (void)error;
    sender->query = sd_bus_slot_unref(sender->query);
    if (message_is_from(reply, BUS_DRIVER) && !sd_bus_message_is_method_error(reply, NULL) &&
        sd_bus_message_read_basic(reply, SD_BUS_TYPE_UINT32, &user) > 0)
        begin_identified(sender, user);
    else
        deny_all(sender);
    return 1;
}

void authorize_identify(struct sender *sender) {
    if (sender->user_known || sender->query)
        return;
    /* Asked without waiting for the answer: sd_bus_query_sender_creds() would hold up the loop. */
    if (sd_bus_call_method_async(sender->bus->connection, &sender->query, "org.freedesktop.DBus",
                                 "/org/freedesktop/DBus", "org.freedesktop.DBus",
                                 "GetConnectionUnixUser", on_user, sender, "s", sender->name) < 0)
        deny_all(sender);
}

void authorize(struct method_call *call) {
    if (!call->sender->user_known)
        authorize_identify(call->sender);
    else if (is_open(call))
        call->decided(call, NULL);
    else
        advance(call->sender);
}

void authorize_waiting(struct bus *bus) {
    struct sender *sender;

    TAILQ_FOREACH(sender, &bus->senders.list, entry)
    if (sender->user_known)
        advance(sender);
}
