/* A table that maps paths to their permissions, and its encoding for a file. */
#pragma once

#include "raftkvctl/pull/permissions.h"

/* Distinguishes a file from a later file that reuses its inode number. */
struct file_identity {
    uint64_t inode, generation, birth_ns;
};

struct permission_row {
    char *path;
    struct file_permissions permissions;
    struct file_identity identity; /* kept only in memory */
};

/* A zeroed table is empty. */
struct permission_table {
    struct permission_row *rows; /* sorted by path */
    size_t count;
};

/* Returns the path's row, which is valid until the table changes, or NULL. */
const struct permission_row *permission_table_find(const struct permission_table *table,
                                                   const char *path);
/* Adds or replaces the path's row, with a copy of the permissions but without the SELinux label. */
struct permission_row *permission_table_set(struct permission_table *table, const char *path,
                                            const struct file_permissions *permissions);
void permission_table_remove(struct permission_table *table, const char *path);
/* Appends the rows to `encoded`. An empty table appends nothing. */
void permission_table_encode(const struct permission_table *table, struct buffer *encoded);
/* Adds the encoded rows to the table. Returns 0, or -EBADMSG if the encoding is invalid. */
[[nodiscard]] int permission_table_decode(struct permission_table *table, struct bytes encoded);
void permission_table_deinit(struct permission_table *table);
