#include "api/dbus/core/unread.h"

#include <string.h>
#include <sys/param.h>

#include "api/dbus/core/bus_stats.h"
#include "base/clock.h"
#include "base/limits.h"

enum {
    ASK_SIZE = 64 * 1024,        /* unread bytes that trigger a query */
    SURVEY_SIZE = 1024 * 1024,   /* unread bytes that trigger a survey, or a logged refusal */
    REFUSALS_SIZE = 1024 * 1024, /* by how many bytes refusals may exceed a user's limit */
    SMALL_SIZE = 32 * 1024,      /* allowed for each connection, regardless of its user's total */
    BACKLOG_ASK_SIZE = 1024 * 1024,  /* sent bytes that trigger a query of the backlog */
    BACKLOG_SIZE = 96 * 1024 * 1024, /* of the 127 MiB that dbus-daemon allows */
    PAUSE_FIRST_US = 10 * 1000,      /* between queries; doubles each time */
    PAUSE_MAX_US = 1000 * 1000,
};

void unread_init(struct unread *unread, sd_bus *connection, struct survey *survey,
                 struct shares *shares, struct share *share, const char *name) {
    *unread = (struct unread){.connection = connection,
                              .survey = survey,
                              .shares = shares,
                              .share = share,
                              .name = name,
                              .ask_at = UINT64_MAX,
                              .pause = PAUSE_FIRST_US};
    LIST_INSERT_HEAD(&survey->callers, unread, entry);
}

bool unread_has_capacity(const struct unread *unread, size_t size) {
    size_t of_user = unread->share->taken.of[TAKEN_UNREAD];
    size_t of_all = unread->shares->all.taken.of[TAKEN_UNREAD];

    if (unread->bytes <= SMALL_SIZE && size <= SMALL_SIZE)
        return true;
    /* Apply the per-caller limit only if the count is large enough to trigger a query. A smaller
     * count might never be lowered, and could then hold back a large reply forever. */
    if (!unread_is_little(unread) && unread->bytes + size > BUS_SENDER_UNREAD_MAX)
        return false;
    return of_user == 0 ||
           (of_user + size <= BUS_USER_UNREAD_MAX && of_all + size <= BUS_UNREAD_MAX);
}

bool unread_can_refuse(const struct unread *unread) {
    return unread->bytes <= SMALL_SIZE ||
           unread->share->taken.of[TAKEN_UNREAD] <= BUS_USER_UNREAD_MAX + REFUSALS_SIZE;
}

bool unread_is_little(const struct unread *unread) {
    const struct survey *survey = unread->survey;

    return unread->bytes < (survey->is_used || survey->is_refused ? SURVEY_SIZE : ASK_SIZE);
}

/* Whether to ask the bus how much the caller has not read. Small amounts are queried too once a
 * share is half full, because they add up over many connections and only a query lowers them. */
static bool is_worth_asking(const struct unread *unread) {
    return !unread_is_little(unread) ||
           (unread->bytes > 0 && (unread->share->taken.of[TAKEN_UNREAD] > BUS_USER_UNREAD_MAX / 2 ||
                                  unread->shares->all.taken.of[TAKEN_UNREAD] > BUS_UNREAD_MAX / 2));
}

static void set_bytes(struct unread *unread, size_t bytes) {
    share_change(unread->shares, unread->share, TAKEN_UNREAD, unread->bytes, bytes);
    if (bytes < unread->bytes)
        unread->shares->has_room = true;
    unread->bytes = bytes;
}

/* Updates the count with the result of a query. The bus holds `queued` bytes for the caller, which
 * may include messages from other senders. */
static void update(struct unread *unread, size_t queued) {
    size_t asked_about = unread->bytes - unread->later;

    if (queued < asked_about)
        unread->pause = PAUSE_FIRST_US;
    set_bytes(unread, unread->later + MIN(queued, asked_about));
    unread->later = 0;
    unread->ask_at = UINT64_MAX;
    if (is_worth_asking(unread)) {
        unread->ask_at = clock_us(CLOCK_MONOTONIC) + unread->pause;
        unread->pause = MIN(unread->pause * 2, PAUSE_MAX_US);
    }
}

static bool has_timed_out(sd_bus_message *reply) {
    return sd_bus_message_is_method_error(reply, SD_BUS_ERROR_NO_REPLY) > 0;
}

/* ---- the query about all callers ---- */

static void note_queued(void *data, const char *name, size_t queued) {
    struct survey *survey = data;
    struct unread *unread;

    if (queued == 0)
        return;
    LIST_FOREACH (unread, &survey->callers, entry)
        if (strcmp(unread->name, name) == 0)
            unread->surveyed = queued;
}

static int on_survey(sd_bus_message *reply, void *userdata, sd_bus_error *) {
    struct survey *survey = userdata;
    bool is_silent = has_timed_out(reply);
    struct unread *unread;

    survey->question = sd_bus_slot_unref(survey->question);
    survey->not_before = clock_us(CLOCK_MONOTONIC) + PAUSE_FIRST_US;
    if (!is_silent) {
        survey->is_used = bus_stats_read_all(reply, note_queued, survey);
        survey->is_refused = !survey->is_used;
    }
    LIST_FOREACH (unread, &survey->callers, entry) {
        update(unread, is_silent ? SIZE_MAX : unread->surveyed);
        unread->surveyed = 0;
    }
    return 1;
}

static void ask_about_all(struct survey *survey, sd_bus *connection) {
    struct unread *unread;

    LIST_FOREACH (unread, &survey->callers, entry)
        unread->later = 0;
    bus_stats_ask_about_all(connection, &survey->question, on_survey, survey);
}

void survey_deinit(struct survey *survey) {
    survey->question = sd_bus_slot_unref(survey->question);
}

/* ---- the query about one caller ---- */

static int on_answer(sd_bus_message *reply, void *userdata, sd_bus_error *) {
    struct unread *unread = userdata;
    size_t queued;

    unread->question = sd_bus_slot_unref(unread->question);
    if (unread->survey->question)
        return 1; /* the survey's result will be newer */
    if (bus_stats_read(reply, "OutgoingBytes", &queued)) {
        unread->survey->is_refused = false;
        update(unread, queued);
    } else if (sd_bus_message_is_method_error(reply, SD_BUS_ERROR_NAME_HAS_NO_OWNER) > 0) {
        update(unread, 0);
    } else if (has_timed_out(reply)) {
        update(unread, SIZE_MAX);
    } else {
        unread->survey->is_used = true;
        ask_about_all(unread->survey, unread->connection);
    }
    return 1;
}

static void ask(struct unread *unread) {
    struct survey *survey = unread->survey;

    unread->ask_at = UINT64_MAX;
    if (survey->question)
        return; /* its reply schedules the next query */
    if (!survey->is_used) {
        unread->later = 0;
        bus_stats_ask_about(unread->connection, unread->name, &unread->question, on_answer, unread);
    } else if (clock_us(CLOCK_MONOTONIC) < survey->not_before) {
        unread->ask_at = survey->not_before;
    } else {
        ask_about_all(survey, unread->connection);
    }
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
    LIST_REMOVE(unread, entry);
    unread->question = sd_bus_slot_unref(unread->question);
}

/* ---- the backlog ---- */

static int on_backlog(sd_bus_message *reply, void *userdata, sd_bus_error *) {
    struct backlog *backlog = userdata;
    size_t undelivered = 0;

    backlog->question = sd_bus_slot_unref(backlog->question);
    (void)bus_stats_read(reply, "IncomingBytes", &undelivered);
    /* A timeout counts as a full backlog, because it means that the bus has stopped reading. */
    backlog->is_full = undelivered >= BACKLOG_SIZE || has_timed_out(reply);
    return 1;
}

void backlog_add(struct backlog *backlog, size_t size) {
    backlog->sent += size;
    if (backlog->question || backlog->sent < BACKLOG_ASK_SIZE)
        return;
    backlog->sent = 0;
    bus_stats_ask_about(backlog->connection, backlog->name, &backlog->question, on_backlog,
                        backlog);
}

void backlog_deinit(struct backlog *backlog) {
    backlog->question = sd_bus_slot_unref(backlog->question);
}
