/* How raftkvctl shows an archive that it has checked. */
#include <inttypes.h>

#include "backup/archive/read.h"
#include "backup/archive/replay.h"
#include "base/escape.h"
#include "raftkvctl/output/json.h"
#include "raftkvctl/output/table.h"

/* Returns the reason why the span ends, escaped for printing. The text is empty at the end of the
 * archive. */
static struct archive_reason reason_of(const struct archive *archive,
                                       const struct archive_span *span) {
    struct archive_reason recorded = {"Files are missing or damaged."}, reason;
    struct archive_file gap;

    if (!span->next && span->gap) {
        gap = *span->gap;
        (void)archive_read_gap(archive, &gap, &recorded, NULL);
    } else if (!span->next) {
        bool is_last = archive_same_timeline(span->base, &archive->files[archive->count - 1]);

        snprintf(recorded.text, sizeof recorded.text, "%s",
                 is_last ? "" : "The reason was not recorded.");
    }
    escape_line(reason.text, sizeof reason.text, recorded.text);
    return reason;
}

static struct json_object *json_span(const struct archive *archive,
                                     const struct archive_span *span) {
    const struct archive_position first = archive_span_start(span);
    const struct archive_reason reason = reason_of(archive, span);
    struct json_object *object = json_object_new_object();

    json_add_id(object, "cluster_id", span->cluster_id);
    json_add_number(object, "timeline", span->timeline);
    json_add_number(object, "first_revision", first.revision);
    json_add_number(object, "last_revision", span->last.revision);
    if (archive_span_has_times(span)) {
        json_add_string(object, "first_time", moment_format_utc((int64_t)first.time).text);
        json_add_string(object, "last_time", moment_format_utc((int64_t)span->last.time).text);
    }
    if (reason.text[0])
        json_add_string(object, "gap", reason.text);
    return object;
}

static void add_position(struct table *table, const struct archive_span *span,
                         struct archive_position position) {
    table_add_format(table, "%" PRIu64, position.revision);
    table_add_format(table, "%s",
                     archive_span_has_times(span) ? moment_format((int64_t)position.time).text
                                                  : "-");
}

static void print_table(const struct output *output, const struct archive *archive,
                        const struct archive_span *spans, size_t count) {
    static const char *const headers[] = {"CLUSTER", "FIRST", "FROM", "LAST", "UNTIL", "GAP", NULL};
    struct table *table = table_new(headers);

    for (size_t i = 0; i < count; i++) {
        const struct archive_reason reason = reason_of(archive, &spans[i]);

        table_add_format(table, "%016" PRIx64, spans[i].cluster_id);
        add_position(table, &spans[i], archive_span_start(&spans[i]));
        add_position(table, &spans[i], spans[i].last);
        table_add(table, xstrdup(reason.text[0] ? reason.text : "-"));
    }
    table_print(table, output->file, output->color);
    table_free(table);
}

void output_archive(const struct output *output, const struct archive *archive,
                    const struct archive_totals *totals) {
    size_t count;
    _cleanup_free_ struct archive_span *spans = archive_spans(archive, &count);
    struct json_object *object, *list;

    if (!output->json) {
        print_table(output, archive, spans, count);
        return;
    }
    object = json_object_new_object();
    list = json_object_new_array();
    for (size_t i = 0; i < count; i++)
        json_object_array_add(list, json_span(archive, &spans[i]));
    json_object_object_add(object, "spans", list);
    json_add_number(object, "files", totals->files);
    json_add_number(object, "size", totals->bytes);
    json_add_number(object, "faults", totals->faults);
    json_print(output, object);
}
