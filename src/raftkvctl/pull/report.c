#include "raftkvctl/pull/report.h"

#include <inttypes.h>
#include <stdcountof.h>
#include <sys/stat.h>
#include <systemd/sd-daemon.h>

#include "base/escape.h"
#include "raftkvctl/output/json.h"
#include "raftkvctl/process/shared_output.h"
#include "raftkvctl/transport/follow.h"

enum { EXCERPT_MAX = 300, LINE_SIZE = 1024, STATUS_SIZE = 2048 };

/* Stores a copy of the text in `field`. Returns whether the text has changed. */
static bool replace_text(char **field, const char *text) {
    bool differs = strcmp(*field ?: "", text ?: "") != 0;

    free(*field);
    *field = text ? xstrdup(text) : NULL;
    return differs;
}

static void log_line(int priority, const char *text) {
    char line[LINE_SIZE];

    service_log(priority, NULL, "%s", escape_line(line, sizeof line, text));
}

void pull_report_problem(struct pull_report *report, enum pull_step step, const char *problem) {
    if (!replace_text(&report->problems[step], problem))
        return;
    if (problem)
        log_line(step == PULL_READ ? LOG_WARNING : LOG_ERR, problem);
    else if (step == PULL_READ)
        log_line(LOG_INFO, "The keys can be read again.");
    else if (step == PULL_COMMAND)
        log_line(LOG_INFO, "The command has succeeded.");
}

/* ---- an update ---- */

static void print_output(const struct job_outcome *outcome) {
    fwrite(outcome->output, 1, outcome->output_size, stderr);
    if (outcome->output_size > 0 && outcome->output[outcome->output_size - 1] != '\n')
        fputc('\n', stderr);
    fflush(stderr);
}

static bool is_public(const char *directory) {
    _cleanup_free_ char *path = xstrdup(directory);
    struct stat status;

    for (mode_t needed = S_IROTH | S_IXOTH; *path; needed = S_IXOTH) {
        if (stat(path, &status) < 0 || (status.st_mode & needed) != needed)
            return false;
        *strrchr(path, '/') = '\0';
    }
    return true;
}

/* If --prepare= has failed, returns the end of its output as a malloc'd string, and otherwise NULL.
 * The string goes into the systemd unit's status, which every user can read. The output may quote a
 * secret, so if a file is private, the string only refers to the journal. */
static char *excerpt_of(const struct pull_update *update) {
    const struct job_outcome *outcome = &update->prepared;
    size_t size = outcome->output_size < EXCERPT_MAX ? outcome->output_size : EXCERPT_MAX;
    char *text;

    if (size == 0 || outcome->wait_status == 0)
        return NULL;
    if (update->modes->has_private || !is_public(update->target->path))
        return xstrdup("Its output is in the journal.");
    text = xasprintf("%.*s", (int)size, outcome->output + outcome->output_size - size);
    for (char *end = text; (end = strchr(end, '\n'));)
        *end = end[1] ? ' ' : '\0';
    return text;
}

static void print_result(struct pull_report *report) {
    const struct pull_result result = report->unprinted;
    struct output output = *report->output;
    struct json_object *object;

    report->unprinted = (struct pull_result){0};
    if (report->command_has_written)
        output.file = shared_output_for_summary();
    if (result.revision == 0 || !output.file)
        return;
    object = json_object_new_object();
    json_add_number(object, "revision", result.revision);
    json_add_number(object, "files", result.files);
    json_add_boolean(object, "changed", result.changed);
    json_print_or_text(&output, object, "pulled %zu %s, revision %" PRIu64 "%s\n", result.files,
                       result.files == 1 ? "file" : "files", result.revision,
                       result.changed ? "" : ", unchanged");
    follow_flush(output.file);
}

void pull_report_command(struct pull_report *report, const struct job_outcome *outcome) {
    report->command_has_written |= outcome->has_written;
    print_result(report);
}

void pull_report_update(struct pull_report *report, const struct pull_update *update,
                        const struct failure *failure) {
    _cleanup_free_ char *problem = NULL;

    if (failure)
        problem =
            xasprintf("Revision %" PRIu64 " was rejected: %s", update->revision, failure->message);
    if (!problem || strcmp(problem, report->problems[PULL_UPDATE] ?: "") != 0)
        print_output(&update->prepared);
    free(report->excerpt);
    report->excerpt = excerpt_of(update);
    pull_report_problem(report, PULL_UPDATE, problem);
    if (failure)
        return;
    report->unprinted = (struct pull_result){update->revision, update->files,
                                             update->changed || report->unprinted.changed};
    if (!report->awaits_command || !report->target->command_due)
        print_result(report);
}

/* ---- the status ---- */

void pull_report_status(struct pull_report *report, const char *activity) {
    const char *parts[] = {activity,
                           report->problems[PULL_TURN],
                           report->problems[PULL_COMMAND],
                           report->problems[PULL_READ],
                           report->problems[PULL_UPDATE],
                           report->excerpt};
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    uint64_t revision = report->target->revision;
    char line[STATUS_SIZE] = "Waiting for the first copy.";

    if (revision > 0)
        snprintf(line, sizeof line, "At revision %" PRIu64 ".", revision);
    buffer_append_text(&text, line);
    for (size_t i = 0; i < countof(parts); i++) {
        if (!parts[i])
            continue;
        buffer_append_text(&text, " ");
        buffer_append_text(&text, parts[i]);
    }
    buffer_append(&text, "", 1);
    if (replace_text(&report->status, escape_line(line, sizeof line, (char *)text.data)))
        sd_notifyf(false, "%sSTATUS=%s", revision > 0 ? "READY=1\n" : "", line);
}

void pull_report_deinit(struct pull_report *report) {
    for (size_t i = 0; i < PULL_STEP_COUNT; i++)
        free(report->problems[i]);
    free(report->excerpt);
    free(report->status);
}
