#include "api/dbus/core/unread.h"

#include <string.h>

#include "base/clock.h"
#include "base/limits.h"

enum {
    ASK_SIZE = 64 * 1024,        /* unread bytes that trigger a query */
    REFUSALS_SIZE = 1024 * 1024, /* allowed for refusals, above a user's limit */
    SMALL_SIZE = 32 * 1024,      /* allowed for each connection, regardless of its user's total */
    BACKLOG_ASK_SIZE = 1024 * 1024,  /* sent bytes that trigger a query of the backlog */
    BACKLOG_SIZE = 96 * 1024 * 1024, /* of the 127 MiB that dbus-daemon allows */
    PAUSE_FIRST_US = 10 * 1000,      /* between queries; doubles each time */
    PAUSE_MAX_US = 1000 * 1000,
};

void unread_init(struct unread *unread, sd_bus *connection, struct shares *shares,
                 struct share *share, const char *name) {
    *unread = (struct unread){.connection = connection,
                              .shares = shares,
                              .share = share,
                              .name = name,
                              .ask_at = UINT64_MAX,
                              .pause = PAUSE_FIRST_US};
}

bool unread_has_capacity(const struct unread *unread, size_t size) {
    size_t of_user = unread->share->taken.of[TAKEN_UNREAD];
    size_t of_all = unread->shares->all.taken.of[TAKEN_UNREAD];

    if (unread->bytes <= SMALL_SIZE && size <= SMALL_SIZE)
        return true;
    if (unread->bytes > 0 && unread->bytes + size > BUS_SENDER_UNREAD_MAX)
        return false;
    return of_user == 0 ||
           (of_user + size <= BUS_USER_UNREAD_MAX && of_all + size <= BUS_UNREAD_MAX);
}

bool unread_can_refuse(const struct unread *unread) {
    return unread->bytes <= SMALL_SIZE ||
           unread->share->taken.of[TAKEN_UNREAD] <= BUS_USER_UNREAD_MAX + REFUSALS_SIZE;
}

bool unread_is_little(const struct unread *unread) {
    return unread->bytes < ASK_SIZE;
}

/* Small amounts on many connections add up, and would fill a share permanently without a query. */
static bool is_worth_asking(const struct unread *unread) {
    return unread->bytes >= ASK_SIZE ||
           (unread->bytes > 0 && (unread->share->taken.of[TAKEN_UNREAD] > BUS_USER_UNREAD_MAX / 2 ||
                                  unread->shares->all.taken.of[TAKEN_UNREAD] > BUS_UNREAD_MAX / 2));
}

static void set_bytes(struct unread *unread, size_t bytes) {
    share_change(unread->shares, unread->share, TAKEN_UNREAD, unread->bytes, bytes);
    if (bytes < unread->bytes)
        unread->shares->has_room = true;
    unread->bytes = bytes;
}

/* Reads a counter from the reply to GetConnectionStats. Returns 0 if it is missing. */
static size_t read_bytes(sd_bus_message *reply, const char *wanted) {
    const char *name;
    uint32_t bytes;

    if (sd_bus_message_is_method_error(reply, NULL) ||
        sd_bus_message_enter_container(reply, SD_BUS_TYPE_ARRAY, "{sv}") <= 0)
        return 0;
    while (sd_bus_message_enter_container(reply, SD_BUS_TYPE_DICT_ENTRY, "sv") > 0 &&
           sd_bus_message_read(reply, "s", &name) > 0) {
        if (strcmp(name, wanted) == 0)
            return sd_bus_message_read(reply, "v", "u", &bytes) > 0 ? bytes : 0;
        if (sd_bus_message_skip(reply, "v") < 0 || sd_bus_message_exit_container(reply) < 0)
            return 0;
    }
    return 0;
}

static int on_answer(sd_bus_message *reply, void *userdata, sd_bus_error *error) {
    struct unread *unread = userdata;
    size_t waiting = read_bytes(reply, "OutgoingBytes"),
           asked_about = unread->bytes - unread->later;

    (void)error;
    unread->question = sd_bus_slot_unref(unread->question);
    if (waiting < asked_about)
        unread->pause = PAUSE_FIRST_US;
    /* The queue may also hold messages from other senders. */
    set_bytes(unread, unread->later + (waiting < asked_about ? waiting : asked_about));
    unread->later = 0;
    if (is_worth_asking(unread)) {
        unread->ask_at = clock_us(CLOCK_MONOTONIC) + unread->pause;
        unread->pause = unread->pause * 2 < PAUSE_MAX_US ? unread->pause * 2 : PAUSE_MAX_US;
    }
    return 1;
}

/* This fails only if the connection is lost, which bus_process() reports. */
static void ask_about(sd_bus *connection, const char *name, sd_bus_slot **ret,
                      sd_bus_message_handler_t answered, void *data) {
    (void)sd_bus_call_method_async(connection, ret, "org.freedesktop.DBus", "/org/freedesktop/DBus",
                                   "org.freedesktop.DBus.Debug.Stats", "GetConnectionStats",
                                   answered, data, "s", name);
}

static void ask(struct unread *unread) {
    unread->ask_at = UINT64_MAX;
    unread->later = 0;
    ask_about(unread->connection, unread->name, &unread->question, on_answer, unread);
}

void unread_add(struct unread *unread, size_t size) {
    set_bytes(unread, unread->bytes + size);
    unread->later += size;
    if (!unread->question && unread->ask_at == UINT64_MAX && is_worth_asking(unread))
        ask(unread);
}

void unread_tick(struct unread *unread, uint64_t now) {
    if (!unread->question && unread->ask_at <= now)
        ask(unread);
}

void unread_move(struct unread *unread, struct share *share) {
    size_t bytes = unread->bytes;

    set_bytes(unread, 0);
    unread->share = share;
    set_bytes(unread, bytes);
}

void unread_deinit(struct unread *unread) {
    set_bytes(unread, 0);
    unread->question = sd_bus_slot_unref(unread->question);
}

/* ---- the backlog ---- */

static int on_backlog(sd_bus_message *reply, void *userdata, sd_bus_error *error) {
    struct backlog *backlog = userdata;

    (void)error;
    backlog->question = sd_bus_slot_unref(backlog->question);
    /* A timeout means that the bus has stopped reading. */
    backlog->is_full = read_bytes(reply, "IncomingBytes") >= BACKLOG_SIZE ||
                       sd_bus_message_is_method_error(reply, SD_BUS_ERROR_NO_REPLY) > 0;
    return 1;
}

void backlog_add(struct backlog *backlog, size_t size) {
    backlog->sent += size;
    if (backlog->question || backlog->sent < BACKLOG_ASK_SIZE)
        return;
    backlog->sent = 0;
    ask_about(backlog->connection, backlog->name, &backlog->question, on_backlog, backlog);
}

void backlog_deinit(struct backlog *backlog) {
    backlog->question = sd_bus_slot_unref(backlog->question);
}
