/*
 * The file in which the user edits a value. It has a private directory, because editors create
 * further files beside it. Editors do not preserve all bytes, so the file differs from the value in
 * two ways:
 *
 * - A value that is not text has the escapes of text_escape(), except for its newlines.
 * - If the value does not end with a newline, one final newline of the file is not a part of it.
 *
 * Functions that return an int return 0, or a negative errno with `failure` set.
 */
#pragma once

#include "base/error.h"
#include "base/memory.h"

struct draft {
    char *directory, *path;
    bool is_escaped;
    const char *added_newline; /* what an editor may append to the file */
};

/* Creates the directory. The file is named after the key, so that editors recognize its type. */
[[nodiscard]] int draft_open(struct draft *draft, struct bytes key, struct failure *failure);
/* Replaces the file with this value. */
[[nodiscard]] int draft_write(struct draft *draft, struct bytes value, struct failure *failure);
/* Reads the value, which may exceed VALUE_SIZE_MAX. */
[[nodiscard]] int draft_read(const struct draft *draft, struct buffer *ret,
                             struct failure *failure);
/* Saves exactly these bytes, as "put --file" takes them, under the file's name with this suffix. */
[[nodiscard]] int draft_save(const struct draft *draft, const char *suffix, struct bytes value,
                             struct failure *failure);
/* Whether the directory has any other file, such as one in which the editor has rescued text. */
bool draft_has_other_files(const struct draft *draft);
/* Removes the directory with all its contents. */
void draft_remove(const struct draft *draft);
/* Frees the memory, and leaves the files. */
void draft_deinit(struct draft *draft);
