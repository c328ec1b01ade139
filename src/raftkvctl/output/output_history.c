/* How raftkvctl shows the history. */
#include <inttypes.h>

#include "base/moment.h"
#include "raftkvctl/output/json.h"
#include "raftkvctl/output/text.h"

static void print_json(struct output_list *list, const Raftkv__V1__HistoryResponse *page,
                       bool is_last) {
    FILE *file = list->output->file;

    json_array_print(list->output, &list->array, "events", NULL);
    for (size_t i = 0; i < page->n_events; i++)
        json_array_print(list->output, &list->array, "events",
                         json_event(page->events[i], list->keys_only));
    if (!is_last)
        return;
    fprintf(file, " ], \"revision\": %" PRIu64 ", \"compacted_revision\": %" PRIu64, page->revision,
            page->compacted_revision);
    if (page->next > 0)
        fprintf(file, ", \"more\": true, \"next\": %" PRIu64 " }\n", page->next);
    else
        fputs(", \"more\": false }\n", file);
}

static void add_row(struct output_list *list, const Raftkv__V1__Event *event, bool with_time) {
    const Raftkv__V1__KeyValue *item = event->item;
    bool is_put = event->kind == RAFTKV__V1__EVENT_KIND__EVENT_KIND_PUT;

    table_add_number(list->table, item->modify_revision, 0);
    if (with_time && event->time > 0)
        table_add_format(list->table, "%s", moment_format((int64_t)event->time).text);
    else if (with_time)
        table_add(list->table, text_cell(""));
    if (list->output->terminal && event->ended_lease > 0)
        table_add_format(list->table, "delete (lease %" PRIu64 " ended)", event->ended_lease);
    else if (list->output->terminal && item->lease > 0)
        table_add_format(list->table, "put (lease %" PRIu64 ")", item->lease);
    else
        table_add_format(list->table, "%s", is_put ? "put" : "delete");
    if (is_put)
        table_add_number(list->table, item->version, 0);
    else
        table_add(list->table, text_cell(""));
    if (!list->keys_only)
        table_add(list->table,
                  is_put ? text_escape(item->value.data, item->value.len) : text_cell(""));
}

void output_history_page(struct output_list *list, const Raftkv__V1__HistoryResponse *page,
                         bool with_times, bool is_last) {
    static const char *const headers[2][2][6] = {
        {{"REVISION", "EVENT", "VERSION", "VALUE"}, {"REVISION", "EVENT", "VERSION"}},
        {{"REVISION", "TIME", "EVENT", "VERSION", "VALUE"},
         {"REVISION", "TIME", "EVENT", "VERSION"}},
    };

    if (list->output->json) {
        print_json(list, page, is_last);
        return;
    }
    if (!list->table)
        output_list_open_table(list, headers[with_times][list->keys_only]);
    for (size_t i = 0; i < page->n_events; i++)
        add_row(list, page->events[i], with_times);
    table_print(list->table, list->output->file, list->output->color);
    if (is_last)
        output_list_close_table(list);
    if (is_last && page->next > 0 && list->output->terminal)
        fprintf(list->output->file, "There are more: --revision=%" PRIu64 "\n", page->next);
}

void output_compact(const struct output *output, const Raftkv__V1__CompactResponse *response) {
    json_print_or_text(output, json_from_fields(response, "revision", "compacted_revision"),
                       "compacted to revision %" PRIu64 "\n", response->compacted_revision);
}

void output_history_reach(const struct output *output, const Raftkv__V1__MemberStatus *member) {
    uint64_t seconds = member->history_milliseconds / 1000;

    /* Print only on a terminal, because scripts count the lines of the table. */
    if (!output->terminal)
        return;
    fprintf(output->file, "\nHistory: from revision %" PRIu64 ", ", member->compacted_revision);
    if (seconds >= 3600)
        fprintf(output->file, "%" PRIu64 "h ", seconds / 3600);
    if (seconds >= 60)
        fprintf(output->file, "%" PRIu64 "min ", seconds / 60 % 60);
    fprintf(output->file, "%" PRIu64 "s, %" PRIu64 " bytes\n", seconds % 60, member->history_bytes);
}
