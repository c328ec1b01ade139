/*
 * value_file: the entries of a value file. The values come first. They are followed by an owner
 * entry for each value, with its key, modify revision and size. The owners let garbage collection
 * find the values in use without reading the dead values. Functions return as those of
 * file/reader.h.
 *
 * Values below 768 bytes stay with their keys. Moving them here would cut the bytes written to disk
 * by more than half. But the state would take more disk space, and listing keys that have been
 * overwritten would read twice as many bytes.
 *
 * A page may also hold old values that a list does not need, so the pages of value files are kept
 * small.
 */
#pragma once

#include "store/lsm/file/reader.h"
#include "store/lsm/file/writer.h"
#include "store/lsm/layout.h"

/* Sorts rows that have a value_id into the order of the file. */
void value_file_sort(const struct file *file, struct row *rows, size_t count);
/* To write a file, add all values in the order of value_file_sort(), and then all owners. */
[[nodiscard]] int value_file_add_value(struct file_writer *writer, const struct row *row);
[[nodiscard]] int value_file_add_owner(struct file_writer *writer, const struct row *row);

/* Decodes the cursor's entry in SPACE_OWNERS. The row is valid until the cursor moves. */
[[nodiscard]] int value_file_read_owner(const struct file_cursor *cursor, struct row *ret);

/* Returns the layout's entry for the value file whose range of ids includes `id`, or NULL. */
struct file_entry *lookup_value_file(const struct layout *layout, uint64_t id);
/* Marks the file as damaged, because it lacks a value that a row refers to. Returns the error. */
[[nodiscard]] int value_file_lacks_value(struct file_reader *reader, const struct file *file);
/* Sets row->record.value, which is valid while the cursor stays where it is. */
[[nodiscard]] int lookup_value(struct file_cursor *cursor, const struct layout *layout,
                               struct row *row);
