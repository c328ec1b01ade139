/* Timeouts, limits, the history and the log level. */
#include <inttypes.h>
#include <stdckdint.h>
#include <stdcountof.h>
#include <stdio.h>

#include "base/starts_with.h"
#include "config/option_values.h"
#include "etcd_command/translation.h"
#include "etcd_command/values.h"

enum { NS_PER_MS = 1000000, HOUR_MS = 3600 * 1000, ELECTION_MAX_MS = 50000 };

constexpr int64_t JWT_LIFETIME_NS = INT64_C(300000) * NS_PER_MS;

/* The numeric settings that map directly to a key. The value 0 selects the setting's default. If
 * that default is 0 too, the key stays unset. */
static const struct number {
    const char *name;
    int key;
    unsigned factor; /* converts to the key's unit; not used for durations */
} numbers[] = {
    {"heartbeat-interval", KEY_HEARTBEAT, 1},
    {"election-timeout", KEY_ELECTION_TIMEOUT, 1},
    {"auth-token-ttl", KEY_ETCD_TOKEN_LIFETIME, 1000},
    {"snapshot-count", KEY_SNAPSHOT_ENTRIES, 1},
    {"snapshot-catchup-entries", KEY_TRAILING_ENTRIES, 1},
    {"max-request-bytes", KEY_ETCD_MAX_REQUEST_BYTES, 1},
    {"max-txn-ops", KEY_ETCD_MAX_TXN_OPS, 1},
    {"max-concurrent-streams", KEY_ETCD_MAX_STREAMS, 1},
    {"watch-progress-notify-interval", KEY_ETCD_PROGRESS, 1},
    {"corrupt-check-time", KEY_VERIFY, 1},
    {"warning-unary-request-duration", KEY_SLOW_REQUEST, 1},
    {"raftkv-state-cache-bytes", KEY_STATE_CACHE_BYTES, 1},
    {"raftkv-trailing-bytes", KEY_TRAILING_BYTES, 1},
};

static uint64_t nearest_allowed(const struct option_key *key, uint64_t wanted) {
    return wanted < key->minimum ? key->minimum : wanted > key->maximum ? key->maximum : wanted;
}

/* Sets the key at `index` to the allowed value that is nearest to `wanted`. Adds a log message if
 * the two values differ. */
static void set_number(struct settings *settings, const char *name, int index, uint64_t wanted,
                       struct translation *translation) {
    const struct option_key *key = &option_keys[index];
    uint64_t number = nearest_allowed(key, wanted);
    char text[VALUE_TEXT_MAX];

    if (key->type == OPTION_SIZE)
        size_format(number, text);
    else if (key->type == OPTION_SPAN)
        span_format(number, text);
    else
        snprintf(text, sizeof text, "%" PRIu64, number);
    translation_set(translation, index, text);
    if (number != wanted)
        settings_remark(settings, name, "raftkv's %s, %s, is used instead.",
                        number < wanted ? "maximum" : "minimum", text);
}

static uint64_t milliseconds(int64_t ns) {
    return (uint64_t)(ns / NS_PER_MS + (ns % NS_PER_MS > 0));
}

static uint64_t multiply(uint64_t number, uint64_t factor) {
    uint64_t product;

    return ckd_mul(&product, number, factor) ? UINT64_MAX : product;
}

static void translate_number(struct settings *settings, const struct number *row,
                             struct translation *translation) {
    static const struct settings defaults;
    int64_t number = settings_number(settings, row->name);
    bool is_duration = setting_find(row->name, NULL)->type == SETTING_DURATION;

    if (number <= 0)
        number = settings_number(&defaults, row->name);
    if (number > 0)
        set_number(settings, row->name, row->key,
                   is_duration ? milliseconds(number) : multiply((uint64_t)number, row->factor),
                   translation);
}

/* etcd's quota covers the data and its history, so it sets the limits of both. Without the setting,
 * no write is refused. */
static void translate_quota(struct settings *settings, struct translation *translation) {
    const char *name = "quota-backend-bytes";
    const struct option_key *history = &option_keys[KEY_HISTORY_BYTES];
    int64_t bytes = settings_number(settings, name);

    if (bytes > 0)
        set_number(settings, name, KEY_QUOTA_BYTES, (uint64_t)bytes, translation);
    /* Clamp the history's limit first, so that set_number() logs nothing about it. The user would
     * take such a message to be about the quota. */
    if (bytes != 0)
        set_number(settings, name, KEY_HISTORY_BYTES,
                   bytes > 0 ? nearest_allowed(history, (uint64_t)bytes) : history->maximum,
                   translation);
}

static int check_timeouts(const struct settings *settings, struct failure *failure) {
    int64_t heartbeat = settings_number(settings, "heartbeat-interval");
    int64_t election = settings_number(settings, "election-timeout");

    if (heartbeat == 0)
        return settings_refuse(settings, "heartbeat-interval", failure, "expected at least 1 ms.");
    if (election / 5 < heartbeat || election > ELECTION_MAX_MS)
        return settings_refuse(settings, "election-timeout", failure,
                               "%" PRId64 " ms is invalid; expected at least 5 times the "
                               "--heartbeat-interval of %" PRId64 " ms, and at most %d ms.",
                               election, heartbeat, ELECTION_MAX_MS);
    return 0;
}

static int translate_retention(struct settings *settings, struct translation *translation,
                               struct failure *failure) {
    const char *name = "auto-compaction-retention", *text = settings_text(settings, name);
    bool by_revision = settings_differs(settings, "auto-compaction-mode");
    uint64_t count = 0;
    int64_t ns = 0;

    if (count_parse(text + (text[0] == '+'), &count) < 0 && !go_duration_parse(text, &ns))
        return settings_refuse(settings, name, failure, "\"%.100s\" is invalid; expected %s.", text,
                               by_revision ? "a number of revisions"
                                           : "a number of hours, or a duration such as 30m");
    /* Ignore a duration in revision mode, where etcd would read its nanoseconds as a number of
     * revisions. */
    if (ns < 0 || (ns > 0 && by_revision)) {
        settings_ignore(settings, name,
                        by_revision ? "it is not a number of revisions" : "it is negative");
        ns = 0;
    }
    if (count == 0 && ns == 0) {
        translation_set(translation, KEY_HISTORY, "infinity");
    } else if (by_revision) {
        translation_set(translation, KEY_HISTORY, "5min"); /* how often etcd compacts */
        set_number(settings, name, KEY_HISTORY_REVISIONS, count, translation);
    } else {
        set_number(settings, name, KEY_HISTORY,
                   ns > 0 ? milliseconds(ns) : multiply(count, HOUR_MS), translation);
    }
    return 0;
}

/* Translates --auth-token. Clients treat a login token as opaque, so raftkv can issue its own
 * tokens in place of JWTs. */
static int translate_token(struct settings *settings, struct translation *translation,
                           struct failure *failure) {
    const char *name = "auth-token";
    _cleanup_free_ char *copy = xstrdup(settings_text(settings, name));
    char *rest = copy;
    const char *kind = list_next(&rest) ?: "";
    int64_t lifetime = JWT_LIFETIME_NS, ns;
    bool signs = false;

    if (strcmp(kind, "simple") == 0)
        return 0;
    if (strcmp(kind, "jwt") != 0)
        return settings_refuse(settings, name, failure, "expected simple or jwt.");
    for (const char *option; (option = list_next(&rest));) {
        signs |= starts_with(option, "priv-key=");
        if (starts_with(option, "ttl=") && go_duration_parse(option + 4, &ns) && ns > 0)
            lifetime = ns;
    }
    if (!signs)
        return settings_refuse(
            settings, name, failure,
            "without priv-key, etcd accepts only tokens that others have signed, "
            "which raftkv cannot verify.");
    settings_remark(settings, name,
                    "raftkv issues its own tokens, and accepts none that others have signed.");
    set_number(settings, name, KEY_ETCD_TOKEN_LIFETIME, milliseconds(lifetime), translation);
    translation_set(translation, KEY_ETCD_TOKEN_RENEWAL, "no");
    return 0;
}

static void translate_log_level(const struct settings *settings, struct translation *translation) {
    const char *level = settings_text(settings, "log-level");

    /* Map etcd's levels above "error" to "err" too, so that the reason for a failed start is always
     * logged. */
    if (settings_differs(settings, "log-level"))
        translation_set(translation, KEY_LOG_LEVEL,
                        strcasecmp(level, "debug") == 0                   ? "debug"
                        : strncasecmp(level, "warn", strlen("warn")) == 0 ? "warning"
                                                                          : "err");
}

static int translate_log_writes(struct settings *settings, struct translation *translation,
                                struct failure *failure) {
    const char *name = "raftkv-log-writes", *level = translation->values[KEY_LOG_LEVEL];
    _cleanup_free_ char *prefixes = xstrdup(settings_text(settings, name));

    for (char *comma = prefixes; (comma = strchr(comma, ','));)
        *comma = ' ';
    if (*prefixes && level && strcmp(level, "debug") != 0)
        settings_remark(settings, name, "writes are logged only at the log levels info and debug.");
    return translation_set_text(translation, KEY_LOG_WRITES, prefixes, settings, name, failure);
}

int translate_limits(struct settings *settings, struct translation *translation,
                     struct failure *failure) {
    int r = check_timeouts(settings, failure);

    if (r != 0)
        return r;
    for (size_t i = 0; i < countof(numbers); i++)
        translate_number(settings, &numbers[i], translation);
    if (settings_number(settings, "max-request-bytes") > VALUE_SIZE_MAX)
        settings_remark(settings, "max-request-bytes", "one value still has at most %d bytes.",
                        VALUE_SIZE_MAX);
    translate_quota(settings, translation);
    translate_log_level(settings, translation);
    return translate_token(settings, translation, failure)
?: translate_log_writes(settings, translation, failure)
               ?: translate_retention(settings, translation, failure);
}
