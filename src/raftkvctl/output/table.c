#include "raftkvctl/output/table.h"

#include <stdarg.h>
#include <sys/param.h>

#include "base/check.h"
#include "base/memory.h"
#include "raftkvctl/output/text.h"

#define ELLIPSIS "..."

enum {
    COLUMN_GAP = 2,
    SHORTENED_WIDTH_MIN = 24, /* even if the other columns already fill the line */
};

struct table {
    const char *const *headers;
    size_t columns;
    size_t *widths;
    char **cells;
    size_t count;
    size_t capacity;
    size_t line_width; /* 0: no limit */
    bool headers_printed;
    bool shortened;
};

struct table *table_new(const char *const *headers) {
    struct table *table = xcalloc(1, sizeof *table);

    table->headers = headers;
    while (headers[table->columns])
        table->columns++;
    table->widths = xcalloc(table->columns, sizeof *table->widths);
    for (size_t i = 0; i < table->columns; i++)
        table->widths[i] = text_width(headers[i]);
    return table;
}

void table_add(struct table *table, char *cell) {
    size_t column = table->count % table->columns;
    /* The last column is not padded, and may hold large values. */
    size_t width = column + 1 < table->columns ? text_width(cell) : 0;

    if (table->count == table->capacity) {
        table->capacity = table->capacity ? table->capacity * 2 : 64;
        table->cells = xrealloc(table->cells, table->capacity * sizeof *table->cells);
    }
    table->cells[table->count++] = cell;
    if (table->widths[column] < width)
        table->widths[column] = width;
}

void table_add_format(struct table *table, const char *format, ...) {
    va_list arguments;
    _cleanup_free_ char *cell = NULL;
    int n;

    va_start(arguments, format);
    n = vasprintf(&cell, format, arguments);
    va_end(arguments);
    check(n >= 0);
    table_add(table, text_escape((const uint8_t *)cell, (size_t)n));
}

void table_add_number(struct table *table, uint64_t number, unsigned decimals) {
    char text[sizeof "18446744073709551615."], *start = text + sizeof text;

    *--start = 0;
    for (unsigned digits = 0; number > 0 || digits <= decimals; digits++, number /= 10) {
        if (digits == decimals && decimals > 0)
            *--start = '.';
        *--start = (char)('0' + number % 10);
    }
    table_add(table, xstrdup(start));
}

/* Nothing is padded behind the last column, so that lines don't end with spaces. */
static void print_cell(const struct table *table, FILE *file, size_t column, const char *text) {
    bool last = column + 1 == table->columns;

    fputs(text, file);
    if (last)
        return;
    for (size_t width = text_width(text); width < table->widths[column] + COLUMN_GAP; width++)
        fputc(' ', file);
}

void table_limit_width(struct table *table, size_t line_width) {
    table->line_width = line_width;
}

bool table_is_shortened(const struct table *table) {
    return table->shortened;
}

static void shorten_last_column(struct table *table) {
    size_t used = 0, width;

    for (size_t i = 0; i + 1 < table->columns; i++)
        used += table->widths[i] + COLUMN_GAP;
    width = MAX(table->line_width, used + SHORTENED_WIDTH_MIN) - used;
    for (size_t i = table->columns - 1; i < table->count; i += table->columns) {
        char *cell = table->cells[i];

        if (text_width(cell) <= width)
            continue;
        memcpy(cell + text_prefix_size(cell, width - strlen(ELLIPSIS)), ELLIPSIS, sizeof ELLIPSIS);
        table->shortened = true;
    }
}

void table_print(struct table *table, FILE *file, bool bold) {
    check(table->count % table->columns == 0);
    if (table->line_width > 0)
        shorten_last_column(table);
    if (!table->headers_printed) {
        fputs(bold ? "\033[1m" : "", file);
        for (size_t i = 0; i < table->columns; i++)
            print_cell(table, file, i, table->headers[i]);
        fputs(bold ? "\033[0m\n" : "\n", file);
        table->headers_printed = true;
    }
    for (size_t i = 0; i < table->count; i++) {
        size_t column = i % table->columns;

        print_cell(table, file, column, table->cells[i]);
        if (column + 1 == table->columns)
            fputc('\n', file);
        free(table->cells[i]);
    }
    table->count = 0;
}

static void print_paragraph(const struct table *table, FILE *file, char **row, size_t line_width) {
    _cleanup_free_ char *text = xasprintf("%s:", row[0]);

    for (size_t i = 1; i < table->columns; i++) {
        _cleanup_free_ char *start = text;

        text = xasprintf("%s %s=%s", start, table->headers[i], row[i]);
    }
    text_print_wrapped(file, line_width, "%s", text);
}

void table_print_within(struct table *table, FILE *file, bool bold, size_t line_width) {
    size_t last = table->columns - 1, width = table->widths[last];

    for (size_t i = last; i < table->count; i += table->columns)
        width = MAX(width, text_width(table->cells[i]));
    for (size_t i = 0; i < last; i++)
        width += table->widths[i] + COLUMN_GAP;
    if (line_width == 0 || width <= line_width) {
        table_print(table, file, bold);
        return;
    }
    for (size_t i = 0; i < table->count; i += table->columns)
        print_paragraph(table, file, &table->cells[i], line_width);
    while (table->count > 0)
        free(table->cells[--table->count]);
}

struct table *table_free(struct table *table) {
    if (!table)
        return NULL;
    for (size_t i = 0; i < table->count; i++)
        free(table->cells[i]);
    free(table->cells);
    free(table->widths);
    free(table);
    return NULL;
}
