#include "etcd_sample.h"

#include <endian.h>
#include <sys/param.h>

#include "backup/etcd/schema.h"
#include "proto/bytes.h"

enum { ROWS_MAX = 12, ROWS_PER_LEAF = 2, HEADER = 16, BRANCH = 1, LEAF = 2, META = 4 };

struct rows {
    struct buffer keys[ROWS_MAX], values[ROWS_MAX];
    size_t count;
};

static void append_number(struct buffer *buffer, uint64_t number, size_t size) {
    number = htole64(number);
    buffer_append(buffer, &number, size);
}

static void add_row(struct rows *rows, const void *key, size_t key_size, const void *value,
                    size_t value_size) {
    buffer_append(&rows->keys[rows->count], key, key_size);
    buffer_append(&rows->values[rows->count++], value, value_size);
}

static void add_message(struct rows *rows, const void *key, size_t key_size,
                        const ProtobufCMessage *message) {
    size_t size;
    _cleanup_free_ uint8_t *data = pack(message, 0, &size);

    add_row(rows, key, key_size, data, size);
}

static void clear_rows(struct rows *rows) {
    for (size_t i = 0; i < rows->count; i++) {
        buffer_deinit(&rows->keys[i]);
        buffer_deinit(&rows->values[i]);
    }
    rows->count = 0;
}

/* ---- bbolt ---- */

static void begin_node(struct buffer *node, unsigned type, size_t count) {
    append_number(node, 0, 8);
    append_number(node, type, 2);
    append_number(node, count, 2);
    append_number(node, 0, 4);
}

static void encode_leaf(struct buffer *node, const struct rows *rows, size_t first, size_t count,
                        bool of_buckets) {
    size_t position = count * HEADER;

    begin_node(node, LEAF, count);
    for (size_t i = first; i < first + count; i++) {
        append_number(node, of_buckets, 4);
        append_number(node, position, 4);
        append_number(node, rows->keys[i].size, 4);
        append_number(node, rows->values[i].size, 4);
        position += rows->keys[i].size + rows->values[i].size - HEADER;
    }
    for (size_t i = first; i < first + count; i++) {
        buffer_append(node, rows->keys[i].data, rows->keys[i].size);
        buffer_append(node, rows->values[i].data, rows->values[i].size);
    }
}

/* Appends the node to the file and frees it. Returns the number of its page. */
static uint64_t append_page(struct buffer *file, struct buffer *node) {
    const uint64_t number = file->size / SAMPLE_PAGE_SIZE;

    memcpy(node->data, &(uint64_t){htole64(number)}, 8);
    memcpy(node->data + 12, &(uint32_t){htole32((node->size - 1) / SAMPLE_PAGE_SIZE)}, 4);
    buffer_append(file, node->data, node->size);
    while (file->size % SAMPLE_PAGE_SIZE != 0)
        append_number(file, 0, 1);
    buffer_deinit(node);
    return number;
}

/* Appends the leaves and then their branch page, and returns the branch's page number. The branch's
 * keys are left out, because a walk does not read them. */
static uint64_t append_tree(struct buffer *file, const struct rows *rows) {
    struct buffer branch = BUFFER_NULL, leaf = BUFFER_NULL;

    begin_node(&branch, BRANCH, howmany(rows->count, ROWS_PER_LEAF));
    for (size_t i = 0; i < rows->count; i += ROWS_PER_LEAF) {
        encode_leaf(&leaf, rows, i, MIN(rows->count - i, ROWS_PER_LEAF), false);
        append_number(&branch, 0, 8);
        append_number(&branch, append_page(file, &leaf), 8);
    }
    return append_page(file, &branch);
}

/* Adds a bucket with `rows`, and then empties `rows`. Only the bucket "key" gets pages of its own;
 * the others are inline. */
static void add_bucket(struct buffer *file, struct rows *buckets, const char *name,
                       struct rows *rows) {
    _cleanup_(buffer_deinit) struct buffer value = BUFFER_NULL;
    const bool is_inline = strcmp(name, "key") != 0;

    append_number(&value, is_inline ? 0 : append_tree(file, rows), 8);
    append_number(&value, 0, 8);
    if (is_inline)
        encode_leaf(&value, rows, 0, rows->count, false);
    add_row(buckets, name, strlen(name), value.data, value.size);
    clear_rows(rows);
}

static void write_meta(struct buffer *file, uint64_t number, uint64_t root) {
    const uint64_t fields[] = {root, 0, UINT64_MAX, file->size / SAMPLE_PAGE_SIZE, 8 - number};
    _cleanup_(buffer_deinit) struct buffer page = BUFFER_NULL;

    append_number(&page, number, 8);
    append_number(&page, META, 8);
    append_number(&page, 0xed0cdaed, 4);
    append_number(&page, 2, 4);
    append_number(&page, SAMPLE_PAGE_SIZE, 8);
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++)
        append_number(&page, fields[i], 8);
    memcpy(file->data + number * SAMPLE_PAGE_SIZE, page.data, page.size);
}

void etcd_sample_seal(struct buffer *file) {
    for (size_t at = HEADER; at < 2 * SAMPLE_PAGE_SIZE && at + 64 <= file->size;
         at += SAMPLE_PAGE_SIZE) {
        uint64_t hash = UINT64_C(14695981039346656037);

        for (size_t i = 0; i < 56; i++)
            hash = (hash ^ file->data[at + i]) * UINT64_C(1099511628211);
        memcpy(file->data + at + 56, &(uint64_t){htole64(hash)}, 8);
    }
}

/* ---- etcd ---- */

struct revision {
    uint8_t bytes[18];
};

static struct revision revision_of(size_t number) {
    return (struct revision){{[7] = (uint8_t)number, '_', [17] = 't'}};
}

static void add_changes(struct rows *rows, bool bumped) {
    static const uint8_t value[SAMPLE_LARGE_VALUE];
    static const struct {
        const char *key;
        int64_t created, version, lease; /* version 0: a delete */
        size_t size;
    } changes[] = {
        {"orphan", 2, 1, 5, 1}, {"a", 3, 1, 0, 1}, {"large", 4, 1, 0, sizeof value},
        {"gone", 5, 1, 0, 1},   {"a", 3, 2, 0, 2}, {"leased", 7, 1, SAMPLE_LEASE, 3},
        {"gone", 0, 0, 0, 0},
    };

    for (size_t i = 0; i < sizeof changes / sizeof *changes; i++) {
        Etcd__KeyValue item = ETCD__KEY_VALUE__INIT;

        item.key = bytes_field_of(changes[i].key);
        item.value = bytes_field(value, changes[i].size);
        item.create_revision = changes[i].created;
        item.mod_revision = changes[i].version > 0 ? 2 + (int64_t)i : 0;
        item.version = changes[i].version;
        item.lease = changes[i].lease;
        add_message(rows, revision_of(2 + i).bytes, item.version > 0 ? 17 : 18, &item.base);
    }
    if (bumped)
        add_row(rows, revision_of(200).bytes, 17, NULL, 0);
}

static void add_role(struct rows *rows, unsigned single_keys) {
    enum { SINGLE_KEYS_MAX = 100 };
    Etcd__Permission permissions[2 + SINGLE_KEYS_MAX], *list[2 + SINGLE_KEYS_MAX];
    Etcd__StoredRole role = ETCD__STORED_ROLE__INIT;
    uint8_t keys[2 + SINGLE_KEYS_MAX];

    role.name = bytes_field_of("app");
    role.permissions = list;
    role.n_permissions = 2 + MIN(single_keys, SINGLE_KEYS_MAX);
    for (size_t i = 0; i < role.n_permissions; i++) {
        etcd__permission__init(&permissions[i]);
        keys[i] = (uint8_t)('a' + i);
        permissions[i].key = bytes_field(&keys[i], i == 1 ? 0 : 1);
        list[i] = &permissions[i];
    }
    permissions[0].permtype = ETCD__PERMISSION__TYPE__WRITE;
    permissions[0].range_end = bytes_field_of("b");
    permissions[1].range_end = bytes_field("", 1);
    add_message(rows, "app", 3, &role.base);
}

static void add_user(struct rows *rows, const char *name, const char *password) {
    Etcd__StoredUser user = ETCD__STORED_USER__INIT;

    user.name = bytes_field_of(name);
    user.password = bytes_field_of(password);
    user.roles = &user.name;
    user.n_roles = 1;
    add_message(rows, name, strlen(name), &user.base);
}

static void add_meta(struct rows *rows, const char *version) {
    add_row(rows, "consistent_index", 16, (uint8_t[8]){[7] = 30}, 8);
    add_row(rows, "finishedCompactRev", 18, revision_of(2).bytes, 17);
    add_row(rows, "scheduledCompactRev", 19, revision_of(SAMPLE_REVISION).bytes, 17);
    if (version)
        add_row(rows, "storageVersion", 14, version, strlen(version));
    add_row(rows, "term", 4, (uint8_t[8]){[7] = 4}, 8);
}

struct buffer etcd_sample_write(const struct etcd_sample *sample) {
    struct buffer file = BUFFER_NULL, root = BUFFER_NULL;
    Etcd__StoredLease lease = ETCD__STORED_LEASE__INIT;
    struct rows buckets = {0}, rows = {0};
    uint64_t root_page;

    buffer_append(&file, (uint8_t[2 * SAMPLE_PAGE_SIZE]){0}, 2 * SAMPLE_PAGE_SIZE);
    add_row(&rows, sample->corrupt ? "\x08\x01\x10\x02" : "\x08\x01\x10\x01", 4, NULL, 0);
    add_bucket(&file, &buckets, "alarm", &rows);
    add_row(&rows, "authEnabled", 11, "\1", 1);
    add_bucket(&file, &buckets, "auth", &rows);
    add_role(&rows, sample->app_permissions);
    add_bucket(&file, &buckets, "authRoles", &rows);
    add_user(&rows, "app", sample->app_password ?: SAMPLE_PASSWORD_HASH);
    add_user(&rows, "root", SAMPLE_PASSWORD_HASH);
    add_bucket(&file, &buckets, "authUsers", &rows);
    add_changes(&rows, sample->bumped);
    add_bucket(&file, &buckets, "key", &rows);
    lease.id = SAMPLE_LEASE;
    lease.ttl = 60;
    add_message(&rows, (uint8_t[8]){[7] = SAMPLE_LEASE}, 8, &lease.base);
    add_bucket(&file, &buckets, "lease", &rows);
    add_meta(&rows, sample->storage_version);
    add_bucket(&file, &buckets, "meta", &rows);
    encode_leaf(&root, &buckets, 0, buckets.count, true);
    clear_rows(&buckets);
    root_page = append_page(&file, &root);
    write_meta(&file, 0, root_page);
    write_meta(&file, 1, root_page);
    etcd_sample_seal(&file);
    return file;
}
