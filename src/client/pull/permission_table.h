/* Permissions by path. */
#pragma once

#include "client/pull/permissions.h"

/* Tells a file from a later one with the same inode number. */
struct file_identity {
    uint64_t inode, generation, birth_ns;
};

struct permission_row {
    char *path;
    struct file_permissions permissions;
    struct file_identity identity; /* not encoded */
};

/* Zeroed, it is empty. */
struct permission_table {
    struct permission_row *rows; /* sorted by path */
    size_t count;
};

/* A row is valid until the table changes. NULL: there is none. */
const struct permission_row *permission_table_find(const struct permission_table *table,
                                                   const char *path);
/* Copies the permissions, without the label. */
struct permission_row *permission_table_set(struct permission_table *table, const char *path,
                                            const struct file_permissions *permissions);
void permission_table_remove(struct permission_table *table, const char *path);
/* An empty table appends nothing. */
void permission_table_encode(const struct permission_table *table, struct buffer *encoded);
/* Returns 0 or -EBADMSG. */
int permission_table_decode(struct permission_table *table, struct bytes encoded);
void permission_table_deinit(struct permission_table *table);
