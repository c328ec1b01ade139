#include "daemon/reload.h"

#include "base/journal.h"
#include "base/starts_with.h"
#include "daemon/source_record.h"

struct tally {
    unsigned taken_over, waiting;
};

static void say_change(void *data, const struct option_key *key, const struct options *newer) {
    struct tally *tally = data;
    char buffer[OPTION_VALUE_MAX];
    const char *value = option_value(newer, key, buffer);

    if (key->reloads) {
        tally->taken_over++;
        journal(LOG_NOTICE, "%s=%s is now in effect.", key->name, value);
    } else {
        tally->waiting++;
        journal(LOG_WARNING, "%s=%s takes effect when the node is restarted.", key->name, value);
    }
}

bool reload_options(struct options *options, const char *file, option_report report) {
    struct options newer;
    struct failure failure;
    struct tally tally = {0};
    struct journal_event done = JOURNAL_EVENT(MESSAGE_NODE_RELOADED);
    struct journal_event refused = JOURNAL_EVENT(MESSAGE_NODE_NOT_RELOADED);

    if (options_load_overridden(&newer, options->name, file, options->overrides, report, NULL, NULL) != 0) {
        journal_with(LOG_ERR, refused.fields,
                     "The configuration is invalid. The node keeps its current settings.");
        return false;
    }
    if (newer.source < options->source) {
        source_record_refuse(options, file, &failure);
        journal_with(LOG_ERR, refused.fields, "%s The node keeps its current settings.",
                     failure.message);
        return false;
    }
    options->source = newer.source;
    options_take_over(options, &newer, say_change, &tally);
    journal_field(&done, "RAFTKV_TAKEN_OVER=%u", tally.taken_over);
    journal_field(&done, "RAFTKV_WAITING=%u", tally.waiting);
    /* raftkv-etcd passes a copy of its settings in memory, which never changes. */
    if (starts_with(file, "/proc/self/fd/"))
        journal_with(LOG_NOTICE, done.fields,
                     "Each TLS file was read again, but no setting. A changed setting takes effect "
                     "only when the node is restarted.");
    else
        journal_with(LOG_INFO, done.fields,
                     "The configuration was read again: %u changes applied, %u need a restart.",
                     tally.taken_over, tally.waiting);
    return true;
}

static void read_certificates(struct job *job) {
    struct reload_reading *reading = container_of(job, struct reload_reading, job);

    reading->result =
        certificates_read(&reading->options, reading->file, &reading->newer, &reading->failure);
}

void reload_read_certificates(struct reload_reading *reading, const struct options *options,
                              const char *file, struct host *host, void (*done)(struct job *job)) {
    reading->job = (struct job){.run = read_certificates, .done = done};
    reading->options = *options;
    reading->file = file;
    reading->newer = (struct certificates){0};
    if (tls_sides_have_long_crls(options, file)) {
        host->submit(host, LANE_BACKGROUND, &reading->job);
        return;
    }
    read_certificates(&reading->job);
    done(&reading->job);
}

bool reload_accepts_certificates(struct reload_reading *reading,
                                 const struct certificates *current) {
    struct journal_event refused = JOURNAL_EVENT(MESSAGE_NODE_NOT_RELOADED);

    if (reading->result == 0 &&
        certificates_prepare(current, &reading->options, &reading->newer, &reading->failure) == 0)
        return true;
    journal_with(LOG_ERR, refused.fields,
                 "%s The node keeps its current certificates and settings.",
                 reading->failure.message);
    return false;
}
