#include "raftkvctl/input/node_journal.h"

#include <fnmatch.h>
#include <stdcountof.h>
#include <string.h>
#include <systemd/sd-journal.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "base/message_ids.h"
#include "base/moment.h"

enum {
    FIELD_SIZE_MAX = 16 * 1024, /* the rest is cut off */
    ENTRIES_MAX = 10000,
    MESSAGES_SIZE_MAX = 2 * 1024 * 1024,
    SEARCHED_MAX = 200000, /* entries, with those of LogWrites= */
};

/* Returns the value of a field of the current entry (malloc'd), or NULL. */
static char *get(sd_journal *journal, const char *name) {
    const size_t start = strlen(name) + 1;
    const void *data;
    size_t size;

    if (sd_journal_get_data(journal, name, &data, &size) < 0)
        return nullptr;
    return xasprintf("%.*s", size < FIELD_SIZE_MAX ? (int)(size - start) : FIELD_SIZE_MAX,
                     (const char *)data + start);
}

/* Whether the current entry has this "NAME=value". */
static bool has(sd_journal *journal, const char *field) {
    const int length = (int)strcspn(field, "=");
    _cleanup_free_ char *name = xasprintf("%.*s", length, field), *value = get(journal, name);

    return value && strcmp(value, field + length + 1) == 0;
}

/* ---- selecting ---- */

static int add_alternative(sd_journal *journal, const char *field) {
    int r = sd_journal_add_match(journal, field, 0);

    return r < 0 ? r : sd_journal_add_disjunction(journal);
}

/* Selects the entries in which the field `name` is a node's unit. Matches have no wildcards. */
static int add_units(sd_journal *journal, const char *name) {
    const void *data;
    size_t size;
    int r = sd_journal_query_unique(journal, name);

    while (r >= 0 && sd_journal_enumerate_available_unique(journal, &data, &size) > 0) {
        _cleanup_free_ char *field = xasprintf("%.*s", (int)size, (const char *)data);
        const char *unit = field + strlen(name) + 1;

        if (fnmatch("raftkv@*.service", unit, 0) == 0 || strcmp(unit, "raftkv-etcd.service") == 0)
            r = add_alternative(journal, field);
    }
    return r;
}

static int select_entries(sd_journal *journal) {
    static const char *const programs[] = {"SYSLOG_IDENTIFIER=raftkvd",
                                           "SYSLOG_IDENTIFIER=raftkv-etcd"};
    static const char *const about_units[] = {"UNIT", "USER_UNIT", "COREDUMP_UNIT"};
    int r = sd_journal_set_data_threshold(journal, FIELD_SIZE_MAX);

    for (size_t i = 0; r >= 0 && i < countof(programs); i++)
        r = add_alternative(journal, programs[i]);
    for (size_t i = 0; r >= 0 && i < countof(about_units); i++)
        r = add_units(journal, about_units[i]);
    return r;
}

/* The entries of LogWrites= would crowd out all others. */
static bool is_about_write(sd_journal *journal) {
    return has(journal, MESSAGE_KEY_WRITTEN) || has(journal, MESSAGE_KEY_WRITES_OMITTED);
}

/* Moves back from the end, as far as the limits allow. Returns the number of entries from the
 * current one to the end, or a negative errno. */
static int seek_start(sd_journal *journal) {
    size_t size = 0, kept = 0;
    int r = sd_journal_seek_tail(journal), count = 0;

    while (r >= 0 && count < SEARCHED_MAX && kept < ENTRIES_MAX && size < MESSAGES_SIZE_MAX &&
           (r = sd_journal_previous(journal)) > 0) {
        _cleanup_free_ char *message = is_about_write(journal) ? nullptr : get(journal, "MESSAGE");

        count++;
        kept += message != nullptr;
        size += message ? strlen(message) : 0;
    }
    return r < 0 ? r : count;
}

/* ---- printing ---- */

/* `nodes` has a line for each process that has sent an entry with fields so far. Adds the process
 * of the current entry, or returns false if that entry is the output of another process. */
static bool is_trusted(sd_journal *journal, struct buffer *nodes) {
    _cleanup_free_ char *boot = get(journal, "_BOOT_ID"), *pid = get(journal, "_PID");
    _cleanup_free_ char *line = xasprintf("%s %s\n", boot ?: "", pid ?: "");
    const bool is_known = nodes->size > 0 && memmem(nodes->data, nodes->size, line, strlen(line));

    if (!has(journal, "_TRANSPORT=journal"))
        return is_known;
    if (!is_known)
        buffer_append_text(nodes, line);
    return true;
}

static void print_entry(sd_journal *journal, FILE *file) {
    _cleanup_free_ char *node = get(journal, "RAFTKV_NODE"), *pid = get(journal, "_PID");
    _cleanup_free_ char *program = get(journal, "SYSLOG_IDENTIFIER");
    _cleanup_free_ char *place = get(journal, "CONFIG_FILE"), *line = get(journal, "CONFIG_LINE");
    _cleanup_free_ char *message = get(journal, "MESSAGE");
    uint64_t us = 0;

    (void)sd_journal_get_realtime_usec(journal, &us);
    fprintf(file, "%.19s.%03uZ %s[%s]: ", moment_format_utc((int64_t)(us / 1000000)).text,
            (unsigned)(us / 1000 % 1000), node ?: program ?: "", pid ?: "");
    if (place)
        fprintf(file, "%s:%s: (a message about this place is not shown)\n", place, line ?: "0");
    else
        fprintf(file, "%s\n", message ?: "");
}

int node_journal_print(FILE *file) {
    _cleanup_(sd_journal_closep) sd_journal *journal = nullptr;
    _cleanup_(buffer_deinit) struct buffer nodes = BUFFER_NULL;
    int r = sd_journal_open(&journal, SD_JOURNAL_LOCAL_ONLY), printed = 0;

    if (r >= 0)
        r = select_entries(journal);
    if (r >= 0)
        r = seek_start(journal);
    for (int left = r; r > 0 && left > 0; left--, r = sd_journal_next(journal)) {
        if (is_trusted(journal, &nodes) && !is_about_write(journal)) {
            print_entry(journal, file);
            printed++;
        }
    }
    return r < 0 ? r : printed;
}
