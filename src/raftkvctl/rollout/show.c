#include "raftkvctl/rollout/show.h"

#include <inttypes.h>

#include "raftkvctl/output/json.h"
#include "raftkvctl/output/suggestion.h"
#include "raftkvctl/output/text.h"

/* Decrypts the output of the failed hook in the report `problem`. Returns it as malloc'd text,
 * escaped for a terminal, with `indent` before each line. Returns NULL if there is no output that
 * the user may read. */
static char *output_of(const struct rollout *rollout, const struct rollout_report *problem,
                       const char *indent) {
    _cleanup_free_ char *text =
        rollout->files == FILES_READ ? version_decrypt(&rollout->version, problem->output) : NULL;
    struct buffer lines = BUFFER_NULL;

    if (!text)
        return NULL;
    for (char *rest = text; rest && *rest;) {
        char line[4 * REPORT_OUTPUT_MAX + 1];

        buffer_append_text(&lines, indent);
        buffer_append_text(&lines, escape_line(line, sizeof line, strsep(&rest, "\n")));
        buffer_append_text(&lines, "\n");
    }
    return buffer_finish_text(&lines);
}

static bool has_changed_since_push(const struct rollout *rollout) {
    return !version_equal(rollout->push.version, rollout->version.id);
}

/* ---- JSON ---- */

static struct json_object *json_machine(const struct rollout *rollout,
                                        const struct rollout_report *report,
                                        const struct rollout_report *problem) {
    _cleanup_free_ char *output = problem ? output_of(rollout, problem, "") : NULL;
    struct json_object *object = json_object_new_object();

    json_add_string(object, "host", report->host);
    json_add_string(object, "directory", report->directory);
    if (problem)
        json_add_string(object, "reason", report_reason(problem));
    if (output)
        json_add_string(object, "output", output);
    return object;
}

static struct json_object *json_push(const struct rollout *rollout) {
    struct json_object *object = json_object_new_object();

    json_add_string(object, "user", rollout->push.user);
    json_add_string(object, "host", rollout->push.host);
    json_add_string(object, "time", moment_format_utc((int64_t)rollout->push.time).text);
    json_add_number(object, "revision", rollout->push.revision);
    json_add_boolean(object, "changed_since", has_changed_since_push(rollout));
    return object;
}

static struct json_object *json_rollout(const struct rollout *rollout) {
    const ProtobufCBinaryData prefix = bytes_field_of(rollout->prefix);
    const struct rollout_report *stop = rollout_stop(rollout);
    struct json_object *object = json_object_new_object(), *machines;

    json_add_bytes(object, "prefix", &prefix);
    json_add_string(object, "version", version_name(rollout->version.id).text);
    if (rollout->push.revision > 0)
        json_object_object_add(object, "last_push", json_push(rollout));
    if (stop)
        json_object_object_add(object, "stopped_by", json_machine(rollout, stop, stop));
    machines = json_add_array(object, "machines");
    for (size_t i = 0; i < rollout->machine_count; i++) {
        const struct rollout_entry *machine = &rollout->machines[i];
        struct json_object *row = json_machine(rollout, &machine->report, machine->problem);

        json_add_string(row, "state", machine_state_name(machine->state));
        json_add_string(row, "version", version_name(machine->report.held).text);
        json_add_number(row, "revision", machine->report.revision);
        json_object_array_add(machines, row);
    }
    return object;
}

static void print_json(const struct fleet *fleet) {
    struct json_object *document = json_object_new_object();
    struct json_object *list = json_add_array(document, "rollouts");

    ROLLOUT_EACH (rollout, fleet) {
        json_object_array_add(list, json_rollout(rollout));
    }
    json_add_boolean(document, "complete", fleet_is_complete(fleet));
    json_print(&fleet->invocation->output, document);
}

/* ---- text ---- */

static void print_heading(FILE *file, const struct rollout *rollout) {
    _cleanup_free_ char *prefix = text_cell(rollout->prefix);
    const struct push_record *push = &rollout->push;

    fprintf(file, "%s has version %s.\n", prefix,
            *rollout->version.id.text ? version_name(rollout->version.id).text : "unknown");
    if (push->revision == 0)
        return;
    fprintf(file, "Last push: %s on %s, %s, revision %" PRIu64 ".%s\n", push->user, push->host,
            moment_format((int64_t)push->time).text, push->revision,
            has_changed_since_push(rollout) ? " The keys have changed since." : "");
}

static void print_table(const struct output *output, const struct rollout *rollout) {
    static const char *const headers[] = {"HOST",     "DIRECTORY", "VERSION",
                                          "REVISION", "STATE",     NULL};
    struct table *table = table_new(headers);

    for (size_t i = 0; i < rollout->machine_count; i++) {
        const struct rollout_report *report = &rollout->machines[i].report;

        table_add(table, xstrdup(report->host));
        table_add(table, xstrdup(report->directory));
        table_add(table, text_cell(version_name(report->held).text));
        table_add(table,
                  report->revision > 0 ? xasprintf("%" PRIu64, report->revision) : xstrdup("-"));
        table_add(table, xstrdup(machine_state_name(rollout->machines[i].state)));
    }
    if (rollout->machine_count > 0)
        table_print(table, output->file, output->color);
    table_free(table);
}

static void print_problem(FILE *file, const struct rollout *rollout,
                          const struct rollout_report *problem) {
    _cleanup_free_ char *output = output_of(rollout, problem, "    ");

    fprintf(file, "%s:%s: %s\n%s", problem->host, problem->directory, report_reason(problem),
            output ?: "");
}

static void print_problems(FILE *file, const struct rollout *rollout) {
    const struct rollout_report *stop = rollout_stop(rollout);
    _cleanup_free_ char *retry = suggestion_with("rollout --retry", rollout->prefix);

    for (size_t i = 0; i < rollout->machine_count; i++) {
        const struct rollout_report *problem = rollout->machines[i].problem;

        if (problem && !(stop && report_is_same_machine(problem, stop)))
            print_problem(file, rollout, problem);
    }
    if (stop)
        print_problem(file, rollout, stop);
    for (size_t i = 0; i < rollout->machine_count; i++) {
        const struct rollout_entry *machine = &rollout->machines[i];

        if (machine->state != MACHINE_ABSENT && machine->report.place == PLACE_FIRST)
            fprintf(file,
                    "%s takes each new version first, because its rollback has failed. Repair "
                    "its service, or revert and then stop its pull.\n",
                    machine->report.host);
    }
    if (!stop)
        return;
    fprintf(file, "The rollout is stopped. Push a fix, revert, or run: %s\n", retry);
}

void fleet_show(const struct fleet *fleet) {
    const struct output *output = &fleet->invocation->output;

    if (output->json) {
        print_json(fleet);
        return;
    }
    ROLLOUT_EACH (rollout, fleet) {
        if (rollout > fleet->rollouts)
            fputc('\n', output->file);
        print_heading(output->file, rollout);
        print_table(output, rollout);
        print_problems(output->file, rollout);
    }
}
