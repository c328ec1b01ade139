/* Writes a frozen table to files. */
#include "store/lsm/merge/merge.h"

static int flush_values(struct merge_step *step, const struct table *table) {
    _cleanup_(buffer_deinit) struct buffer rows = BUFFER_NULL;
    struct layout *layout = step->layout;
    struct row row;

    for (size_t i = 0; table_inherited_value(table, i, &row); i++)
        if (row.key.number <= step->floor)
            step_release_value(step, &row);
    layout->next_value_id = table_next_value_id(table);
    for (uint64_t id = table_first_value_id(table); id < layout->next_value_id; id++) {
        table_large_value(table, id, &row);
        if (row.key.number > step->floor)
            buffer_append(&rows, &row, sizeof row);
    }
    return step_write_values(step, &rows, layout->values.count);
}

static int flush_rows(struct merge_step *step, const struct table *table, enum file_kind kind,
                      struct file_list *list) {
    struct table_cursor cursor = {table, TABLE_LATEST, .with_old = kind == FILE_HISTORY};
    int r = 0;

    step_begin_file(step, kind);
    for (bool found = table_cursor_seek(&cursor, &(struct row_key){0}, false); r == 0 && found;
         found = table_cursor_step(&cursor, false)) {
        struct row row;

        table_cursor_row(&cursor, &row);
        if (row.key.number == ROW_CURRENT)
            r = kind == FILE_KEYS ? step_add_current(step, &row) : 0;
        else if (kind == FILE_HISTORY && row_end(&row.key) > step->floor)
            r = step_add_history(step, &row);
    }
    return r != 0 ? r : step_finish_file(step, list, list->count);
}

int flush_table(struct merge_step *step, struct table *table) {
    struct layout *layout = step->layout;
    struct file_list keys = {0};
    int r = flush_values(step, table);

    table_sort(table);
    if (r == 0)
        r = flush_rows(step, table, FILE_HISTORY, &layout->history);
    if (r == 0)
        r = flush_rows(step, table, FILE_KEYS, &keys);
    if (keys.count > 0)
        layout_insert_run(layout, layout->run_count)->files = keys;
    return r;
}
