/* files: listing and removing directories. Errors are negative errnos. */
#pragma once

/* Calls `visit` with each name in the directory. Stops at the first nonzero result, and returns
 * it. */
[[nodiscard]] int store_each_entry(const char *path, int (*visit)(void *data, const char *name),
                                   void *data);
bool store_is_missing(const char *directory, const char *name);
/* Remove a file. A missing file is not an error. */
[[nodiscard]] int store_unlink(const char *path);
[[nodiscard]] int store_remove_file(const char *directory, const char *name);
/* Removes a directory that contains only files. */
[[nodiscard]] int store_remove_directory(const char *path);
/* Removes a file, or a directory with all that is in it. A missing one is no error. */
[[nodiscard]] int store_remove_tree(const char *path);
