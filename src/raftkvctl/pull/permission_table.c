#include "raftkvctl/pull/permission_table.h"

#include <endian.h>
#include <errno.h>

/* An encoded row starts with these numbers, each of 32 bits and little-endian. The NUL-terminated
 * path, the ACL and the default ACL follow. */
enum { OWNER, GROUP, MODE, PATH_SIZE, ACL_SIZE, DEFAULT_ACL_SIZE, NUMBER_COUNT };

/* Returns the index of the path's row, or the index at which that row would be inserted. */
static size_t row_index(const struct permission_table *table, const char *path) {
    size_t low = 0, high = table->count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (strcmp(table->rows[middle].path, path) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool row_is(const struct permission_table *table, size_t i, const char *path) {
    return i < table->count && strcmp(table->rows[i].path, path) == 0;
}

const struct permission_row *permission_table_find(const struct permission_table *table,
                                                   const char *path) {
    size_t i = row_index(table, path);

    return row_is(table, i, path) ? &table->rows[i] : NULL;
}

struct permission_row *permission_table_set(struct permission_table *table, const char *path,
                                            const struct file_permissions *permissions) {
    size_t i = row_index(table, path);
    struct permission_row *row;

    if (!row_is(table, i, path)) {
        /* The capacity is not stored. It grows as 1, 3, 7, 15, ..., so the array can be full only
         * at those counts. */
        if ((table->count & (table->count + 1)) == 0)
            table->rows = xrealloc(table->rows, (2 * table->count + 1) * sizeof *row);
        memmove(&table->rows[i + 1], &table->rows[i], (table->count++ - i) * sizeof *row);
        table->rows[i] = (struct permission_row){.path = xstrdup(path)};
    }
    row = &table->rows[i];
    row->permissions.owner = permissions->owner;
    row->permissions.group = permissions->group;
    row->permissions.mode = permissions->mode;
    buffer_set(&row->permissions.acl, buffer_bytes(&permissions->acl));
    buffer_set(&row->permissions.default_acl, buffer_bytes(&permissions->default_acl));
    return row;
}

static void row_deinit(struct permission_row *row) {
    free(row->path);
    file_permissions_deinit(&row->permissions);
}

void permission_table_remove(struct permission_table *table, const char *path) {
    size_t i = row_index(table, path);

    if (!row_is(table, i, path))
        return;
    row_deinit(&table->rows[i]);
    memmove(&table->rows[i], &table->rows[i + 1], (--table->count - i) * sizeof *table->rows);
}

void permission_table_encode(const struct permission_table *table, struct buffer *encoded) {
    for (size_t i = 0; i < table->count; i++) {
        const struct file_permissions *own = &table->rows[i].permissions;
        const char *path = table->rows[i].path;
        const uint32_t numbers[NUMBER_COUNT] = {
            [OWNER] = htole32(own->owner),
            [GROUP] = htole32(own->group),
            [MODE] = htole32(own->mode),
            [PATH_SIZE] = htole32((uint32_t)strlen(path) + 1),
            [ACL_SIZE] = htole32((uint32_t)own->acl.size),
            [DEFAULT_ACL_SIZE] = htole32((uint32_t)own->default_acl.size),
        };

        buffer_append(encoded, numbers, sizeof numbers);
        buffer_append(encoded, path, strlen(path) + 1);
        buffer_append(encoded, own->acl.data, own->acl.size);
        buffer_append(encoded, own->default_acl.data, own->default_acl.size);
    }
}

static bool take_bytes(struct bytes *rest, size_t size, struct buffer *part) {
    if (rest->size < size)
        return false;
    buffer_set(part, (struct bytes){rest->data, size});
    *rest = (struct bytes){rest->data + size, rest->size - size};
    return true;
}

int permission_table_decode(struct permission_table *table, struct bytes encoded) {
    _cleanup_(file_permissions_deinit) struct file_permissions own = {0};
    _cleanup_(buffer_deinit) struct buffer header = BUFFER_NULL, path = BUFFER_NULL;
    uint32_t numbers[NUMBER_COUNT];

    while (take_bytes(&encoded, sizeof numbers, &header)) {
        memcpy(numbers, header.data, sizeof numbers);
        if (!take_bytes(&encoded, le32toh(numbers[PATH_SIZE]), &path) ||
            !take_bytes(&encoded, le32toh(numbers[ACL_SIZE]), &own.acl) ||
            !take_bytes(&encoded, le32toh(numbers[DEFAULT_ACL_SIZE]), &own.default_acl) ||
            path.size == 0 || path.data[path.size - 1] != '\0')
            return -EBADMSG;
        own.owner = le32toh(numbers[OWNER]);
        own.group = le32toh(numbers[GROUP]);
        own.mode = le32toh(numbers[MODE]);
        permission_table_set(table, (const char *)path.data, &own);
    }
    return encoded.size == 0 ? 0 : -EBADMSG;
}

void permission_table_deinit(struct permission_table *table) {
    for (size_t i = 0; i < table->count; i++)
        row_deinit(&table->rows[i]);
    free(table->rows);
}
