#include "api/dbus/core/sender.h"

#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/memory.h"
#include "api/dbus/core/connection.h"

/* ---- the places of calls ---- */

/* What the call takes, when its sender has that many others. */
static struct amounts places_of(const struct method_call *call, size_t others) {
    static const enum taken kinds[] = {[METHOD_OPERATION] = TAKEN_OPERATIONS,
                                       [METHOD_LOOK] = TAKEN_LOOKS,
                                       [METHOD_AWAIT] = TAKEN_AWAITS};
    struct amounts places = {.of = {[TAKEN_CALLS] = 1, [TAKEN_BYTES] = call->bytes}};

    places.of[TAKEN_SENDERS] = others == 0;
    if (call->kind != METHOD_USUAL)
        places.of[kinds[call->kind]] = 1;
    return places;
}

static int check_sender(const struct method_call *call, struct failure *ret) {
    const struct sender *sender = call->sender;

    if (sender->calls_count >= BUS_SENDER_CALLS_MAX)
        return failure_set(ret, ERROR_BUSY,
                           "Too many calls are in flight; the limit for one connection is %d.",
                           BUS_SENDER_CALLS_MAX);
    if (sender->calls_count > 0 && sender->bytes + call->bytes > BUS_SENDER_BYTES_MAX)
        return failure_set(ret, ERROR_BUSY,
                           "The calls in flight are too large; the limit for one connection is %d "
                           "bytes of arguments.",
                           BUS_SENDER_BYTES_MAX);
    return 0;
}

int method_call_enter(struct method_call *call, struct failure *ret) {
    struct sender *sender = call->sender;
    struct amounts places = places_of(call, sender->calls_count);

    if (check_sender(call, ret) != 0 ||
        share_take(&call->bus->shares, sender->share, &places, ret) != 0)
        return ret->code;
    call->share = sender->share;
    sender->calls_count++;
    sender->bytes += call->bytes;
    return 0;
}

static void leave(struct method_call *call) {
    struct share *share = TAKE(call->share);
    struct sender *sender = call->sender;
    struct amounts places;

    if (!share)
        return;
    sender->calls_count--;
    sender->bytes -= call->bytes;
    sender->held -= call->held;
    places = places_of(call, sender->calls_count);
    places.of[TAKEN_HELD] = call->held;
    share_give_back(&call->bus->shares, share, &places);
}

void method_call_free(struct method_call *call) {
    leave(call);
    call->bus->waiting -= call->waits;
    TAILQ_REMOVE(&call->sender->calls, call, entry);
    sd_bus_message_unref(call->message);
    sd_bus_message_unref(call->answer);
    if (call->request)
        protobuf_c_message_free_unpacked(&call->request->base, NULL);
    free(call);
}

void sender_identify(struct sender *sender, uint32_t user) {
    struct shares *shares = &sender->bus->shares;
    struct share *unknown = sender->share;
    struct method_call *call, *next;
    struct failure failure;

    TAILQ_FOREACH(call, &sender->calls, entry)
    leave(call);
    sender->user = user;
    sender->user_known = true;
    sender->share = share_of_user(shares, user);
    unread_move(&sender->unread, sender->share);
    share_release(shares, unknown);
    for (call = TAILQ_FIRST(&sender->calls); call; call = next) {
        next = TAILQ_NEXT(call, entry);
        if (method_call_enter(call, &failure) != 0)
            call->decided(call, &failure);
    }
}

/* ---- backups ---- */

void sender_reads_backup(struct sender *sender, uint64_t token) {
    for (size_t i = 0; i < BACKUPS_MAX; i++)
        if (sender->backups[i] == token)
            return;
    memmove(sender->backups + 1, sender->backups, (BACKUPS_MAX - 1) * sizeof token);
    sender->backups[0] = token;
}

void sender_ends_backup(struct sender *sender, uint64_t token) {
    for (size_t i = 0; i < BACKUPS_MAX; i++)
        if (sender->backups[i] == token)
            sender->backups[i] = 0;
}

static bool reads_backups(const struct sender *sender) {
    for (size_t i = 0; i < BACKUPS_MAX; i++)
        if (sender->backups[i] != 0)
            return true;
    return false;
}

/* The node lets go of what the sender was reading. */
static void end_backups(struct sender *sender) {
    for (size_t i = 0; i < BACKUPS_MAX; i++) {
        Raftkv__V1__BackupRequest backup = RAFTKV__V1__BACKUP_REQUEST__INIT;

        backup.token = sender->backups[i];
        backup.end = true;
        if (backup.token != 0)
            service_submit_as_node(sender->bus->service, "D-Bus",
                                   REQUEST_OF(BACKUP, backup, &backup), service_ignore_reply, NULL);
    }
}

/* ---- the table of senders ---- */

void senders_init(struct senders *senders) {
    TAILQ_INIT(&senders->list);
    senders->count = 0;
}

static struct sender *sender_find(const struct senders *senders, const char *name) {
    struct sender *sender;

    TAILQ_FOREACH(sender, &senders->list, entry)
    if (strcmp(sender->name, name) == 0)
        return sender;
    return NULL;
}

static void cancel(struct method_call *call) {
    if (call->handle)
        service_cancel(call->bus->service, call->handle);
    method_call_free(call);
}

static void sender_free(struct senders *senders, struct sender *sender) {
    while (!TAILQ_EMPTY(&sender->calls))
        cancel(TAILQ_FIRST(&sender->calls));
    end_backups(sender);
    bus_watches_deinit(&sender->watches);
    service_client_close(sender->bus->service, &sender->client);
    TAILQ_REMOVE(&senders->list, sender, entry);
    senders->count--;
    polkit_cancel(sender->question);
    unread_deinit(&sender->unread);
    share_release(&sender->bus->shares, sender->share);
    sd_bus_slot_unref(sender->query);
    free(sender->name);
    free(sender);
}

/* Makes room for one more. */
static bool forget_idle_sender(struct senders *senders) {
    struct sender *sender;

    TAILQ_FOREACH_REVERSE(sender, &senders->list, sender_list, entry) {
        if (sender->calls_count > 0 || reads_backups(sender) ||
            !LIST_EMPTY(&sender->watches.list) || !unread_is_little(&sender->unread))
            continue;
        sender_free(senders, sender);
        return true;
    }
    return false;
}

static bool has_room(struct flow *flow) {
    const struct sender *sender = container_of(flow, struct sender, flow);

    return sender->held == 0 && sender->share->taken.of[TAKEN_HELD] < BUS_HELD_MAX / 2 &&
           sender->bus->shares.all.taken.of[TAKEN_HELD] < BUS_HELD_MAX;
}

static void describe(struct service_client *client, struct client_description *ret) {
    const struct sender *sender = container_of(client, struct sender, client);

    ret->interface = "D-Bus";
    snprintf(ret->address, sizeof ret->address, "%s", sender->name);
    ret->asker = sender->latest;
    ret->received = sender->received;
    ret->sent = sender->sent + sender->watches.sent;
}

static struct sender *sender_new(struct bus *bus, const char *name) {
    struct sender *sender = xcalloc(1, sizeof *sender);

    sender->bus = bus;
    sender->share = share_hold(&bus->shares.unknown);
    sender->name = xstrdup(name);
    unread_init(&sender->unread, bus->connection, &bus->survey, &bus->shares, sender->share,
                sender->name);
    bus_watches_init(&sender->watches, bus->service, &sender->unread, &bus->backlog);
    service_client_open(bus->service, &sender->client, describe, &sender->latest);
    sender->watches.client = &sender->client;
    flow_init(&sender->flow, has_room);
    TAILQ_INIT(&sender->calls);
    return sender;
}

struct sender *sender_get(struct bus *bus, const char *name) {
    struct senders *senders = &bus->senders;
    struct sender *sender = sender_find(senders, name);

    if (sender) {
        TAILQ_REMOVE(&senders->list, sender, entry);
        TAILQ_INSERT_HEAD(&senders->list, sender, entry);
        return sender;
    }
    if (senders->count >= BUS_SENDERS_MAX && !forget_idle_sender(senders))
        return NULL;
    sender = sender_new(bus, name);
    TAILQ_INSERT_HEAD(&senders->list, sender, entry);
    senders->count++;
    return sender;
}

void sender_gone(struct bus *bus, const char *name) {
    struct sender *sender = sender_find(&bus->senders, name);

    if (sender)
        sender_free(&bus->senders, sender);
}

void senders_deinit(struct senders *senders) {
    while (!TAILQ_EMPTY(&senders->list)) {
        bus_watches_end(&TAILQ_FIRST(&senders->list)->watches);
        sender_free(senders, TAILQ_FIRST(&senders->list));
    }
}

void senders_go_on(struct senders *senders) {
    struct sender *sender;

    TAILQ_FOREACH(sender, &senders->list, entry)
    bus_watches_go_on(&sender->watches);
}

uint64_t senders_deadline(const struct senders *senders) {
    const struct sender *sender;
    uint64_t deadline = UINT64_MAX;

    TAILQ_FOREACH(sender, &senders->list, entry)
    if (sender->unread.ask_at < deadline)
        deadline = sender->unread.ask_at;
    return deadline;
}

void senders_tick(struct senders *senders) {
    struct sender *sender;
    uint64_t now = clock_us(CLOCK_MONOTONIC);

    TAILQ_FOREACH(sender, &senders->list, entry)
    unread_tick(&sender->unread, now);
}
