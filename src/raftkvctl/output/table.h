/* A table of text cells, printed with aligned columns. */
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

struct table;

/* Columns are named by a list that ends with NULL and must outlive the table. */
struct table *table_new(const char *const *headers);
/* Adds the next cell, row by row. The string is malloc'd, already escaped, and taken over. */
void table_add(struct table *table, char *cell);
/* Formats the next cell and escapes it. */
void table_add_format(struct table *table, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Adds the number, with a point before its last `decimals` digits, of which there are at most 19.
 * For long tables, this is much faster than a format. */
void table_add_number(struct table *table, uint64_t number, unsigned decimals);
/* Prints the rows, with the headers the first time, and drops the rows. Column widths only grow
 * from one printing to the next. `bold`: for a terminal. */
void table_print(struct table *table, FILE *file, bool bold);
/* The same if the table fits that width (0: no limit). Otherwise each row becomes a paragraph, with
 * HEADER=CELL for all columns but the first, so that nothing is lost. */
void table_print_within(struct table *table, FILE *file, bool bold, size_t line_width);
/* Makes table_print() shorten the last column, so that lines fit this width. 0: no limit. */
void table_limit_width(struct table *table, size_t line_width);
/* Whether a cell has been printed in part. */
bool table_is_shortened(const struct table *table);
/* Takes NULL; returns NULL. */
struct table *table_free(struct table *table);
