/* Opens what is left of the state, and applies what is left of the log to it, in memory. */
#include "offline/salvage.h"

#include <errno.h>
#include <inttypes.h>

#include "kv/kv.h"
#include "kv/salvage.h"
#include "offline/members.h"
#include "offline/migrate/upgrade.h"
#include "store/fs/files.h"
#include "store/log/log_salvage.h"

/* ---- the state ---- */

static int convert(struct salvage_source *source, const char *directory, const char *parent,
                   struct failure *failure) {
    _cleanup_free_ char *temporary = xasprintf("%s/raftkv-salvage.XXXXXX", parent);
    int r = mkdtemp(temporary) ? 0 : -errno;

    if (r == 0) {
        source->temporary = TAKE(temporary);
        r = upgrade_salvage(directory, source->temporary, &source->gaps, &source->keys, failure);
    }
    if (r < 0 || r == ERROR_NO_SPACE)
        return failure_set(failure, ERROR_NO_SPACE,
                           "Cannot convert the state of an earlier release in %s: %s. Set TMPDIR "
                           "to another directory.",
                           parent, strerror(r < 0 ? -r : ENOSPC));
    return r;
}

static int open_state(struct salvage_source *source, const char *directory, const char *parent,
                      struct failure *failure) {
    int r = upgrade_can_salvage(directory) ? convert(source, directory, parent, failure) : 0;

    if (r == 0)
        r = damaged_state_open(&source->state, source->temporary ?: directory, &source->gaps,
                               failure);
    if (r == 0 && source->temporary)
        source->lacks_rows =
            source->gaps.count > 0 || source->keys != damaged_state_total(source->state, false);
    return r;
}

static uint64_t applied_index(const struct salvage_source *source, uint64_t *ret_term) {
    uint64_t index = 0;

    *ret_term = 0;
    if (source->state)
        state_applied(damaged_state_get(source->state), &index, ret_term);
    return index;
}

/* ---- the log ---- */

/* Whether a log that starts at index 1 has all entries that the state has applied. */
static bool covers_state(const struct log_salvage *log, const struct salvage_source *source) {
    uint64_t term, index = applied_index(source, &term);

    if (log->count == 0 || log->count < index)
        return false;
    if (index == 0 || source->keys == UINT64_MAX)
        return true; /* the state has no reliable term to compare */
    return log->entries[index - 1].term == term;
}

/* Replaces a damaged state with an empty one if the log was never compacted, and so can rebuild it.
 * Returns whether it has done so. */
static bool starts_anew(struct salvage_source *source, const struct directory *directory,
                        struct log_salvage *ret_log) {
    if (source->state && damaged_state_is_whole(source->state) && !source->lacks_rows)
        return false;
    *ret_log = log_salvage_read(directory->log_path, directory->member_id, 0, 0);
    if (!covers_state(ret_log, source)) {
        log_salvage_deinit(ret_log);
        return false;
    }
    salvage_source_close(source);
    source->state = damaged_state_new();
    return true;
}

static bool has_all_access(const struct salvage_source *source, const struct directory *directory) {
    uint64_t term, index = applied_index(source, &term);
    uint64_t after = damaged_state_hidden_after(source->state);
    _cleanup_(log_salvage_deinit) struct log_salvage log = {0};

    if (after == 0 || after >= index)
        return false;
    log = log_salvage_read(directory->log_path, directory->member_id, after, 0);
    if (log.count < index - after || log.entries[index - after - 1].term != term)
        return false;
    for (size_t i = 0; i < index - after; i++)
        if (kv_salvage_changes_access(&log.entries[i]))
            return false;
    return true;
}

/* Applies the log's entries to the state. Stops at the first entry that needs a lost record,
 * because later entries may depend on its result. */
static void apply(struct state *state, const struct log_salvage *log) {
    uint64_t index, term;

    state_applied(state, &index, &term);
    for (size_t i = 0; i < log->count; i++) {
        struct kv_result result;

        if (kv_apply(state, ++index, &log->entries[i], 1, &result) != 0)
            return;
        kv_result_deinit(&result);
    }
}

static void report_revisions(const struct salvage_source *source, const struct log_salvage *log,
                             uint64_t before, struct salvage_report *report) {
    const struct state *state = damaged_state_get(source->state);
    uint64_t term, index = applied_index(source, &term);
    uint64_t last = log->last_index > index ? log->last_index : index;

    if (index > before)
        salvage_note(report, "Log: applied the entries %" PRIu64 " to %" PRIu64 ".", before + 1,
                     index);
    if (last > index)
        salvage_missing(report,
                        "revisions: %" PRIu64 " to %" PRIu64 ", because entry %" PRIu64 " %s.",
                        index + 1, last, index + 1,
                        index - before < log->count ? "needs data that is lost" : "is unreadable");
    if (!log->has_end || (log->last_index < index && state_installed_index(state) != index))
        salvage_missing(report,
                        "revisions: all after %" PRIu64
                        ", if there were any, because the end of the log is lost.",
                        last);
}

static void report_members(const struct state *state, const struct salvage_report *report) {
    size_t count = offline_configuration(state).count;

    if (count > 1)
        salvage_note(report, "The cluster had %zu members. Another one may have later revisions.",
                     count);
}

int salvage_source_open(struct salvage_source *source, const struct directory *directory,
                        struct salvage_report *report, struct failure *failure) {
    _cleanup_(log_salvage_deinit) struct log_salvage log = {0};
    int r = open_state(source, directory->state_path, report->options->temporary, failure);
    uint64_t term, index;

    if (r != 0 && r != ERROR_INTERNAL)
        return r;
    index = applied_index(source, &term);
    if (starts_anew(source, directory, &log)) {
        salvage_note(report, "State: damaged, but the log starts with its first entry.");
        index = 0;
    } else if (r != 0) {
        salvage_note(report, "State: %s", failure->message);
        return failure_set(failure, ERROR_NOT_FOUND,
                           "%s has neither a readable state nor a log that starts with its first "
                           "entry.",
                           directory->path);
    } else {
        salvage_note(report, "State: revision %" PRIu64 ".", index);
        source->has_all_access = has_all_access(source, directory);
        log = log_salvage_read(directory->log_path, directory->member_id, index, term);
    }
    /* Do not apply the log to a converted state that lacks rows. Commands would treat a lost key as
     * one that does not exist. */
    if (!source->lacks_rows)
        apply(damaged_state_get(source->state), &log);
    if (applied_index(source, &term) == 0)
        return failure_set(failure, ERROR_NOT_FOUND, "%s has no readable data.", directory->path);
    report_revisions(source, &log, index, report);
    report_members(damaged_state_get(source->state), report);
    return 0;
}

void salvage_source_close(struct salvage_source *source) {
    damaged_state_close(source->state);
    gaps_deinit(&source->gaps);
    if (source->temporary)
        (void)store_remove_tree(source->temporary);
    free(source->temporary);
    *source = (struct salvage_source){0};
}
