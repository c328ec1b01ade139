#include "raftkvctl/input/export.h"

#include <errno.h>
#include <string.h>

#include "base/file_modes_root.h"
#include "base/limits.h"
#include "proto/bytes.h"
#include "raftkvctl/input/json_read.h"
#include "raftkvctl/output/suggestion.h"
#include "raftkvctl/output/text.h"

enum format { FORMAT_RAFTKV, FORMAT_ETCD, FORMAT_CONSUL };

enum { HELD_BYTES_MAX = 64 * 1024 * 1024 };
/* An export may have any size, but an endless one without keys must not be read for ever. The
 * largest item takes 24 MiB as JSON. */
enum { BYTES_WITHOUT_ITEM_MAX = 32 * 1024 * 1024 };

/* The flags with which "consul lock" and Consul's client library mark their keys. */
enum : uint64_t {
    CONSUL_LOCK = 0x2ddccbc058a50c18,
    CONSUL_SEMAPHORE = 0xe0f69a2baa414de0,
};

struct reader {
    struct source *source;
    export_taker *take;
    void *data;
    uint64_t skip, count;
    enum format format; /* of the last item */
    /* etcd omits empty values, but with --keys-only it omits all values. To tell the two cases
     * apart, the items of each export are held back until one has a value. */
    bool has_values;
    struct buffer held; /* of struct export_item */
    size_t held_bytes;  /* including their keys */
    bool warned;        /* a warning about an item was printed; no more will be */
    bool truncated;     /* the last export has "more" */
};

static void item_deinit(struct export_item *item) {
    free(item->key.data);
    free(item->value.data);
}

static bool has(struct json_object *object, const char *name) {
    return json_object_object_get_ex(object, name, NULL);
}

static int fail_format(struct failure *failure, struct place place) {
    return fail_at(failure, place,
                   "Unknown format. Expected a raftkv backup, or the output of \"raftkvctl list "
                   "--output=json\", \"etcdctl get -w json\" or \"consul kv export\".");
}

/* Determines which program has exported an item, from the names of the item's JSON members. */
static enum format format_of(struct json_object *object) {
    if (has(object, "mod_revision"))
        return FORMAT_ETCD;
    return has(object, "flags") ? FORMAT_CONSUL : FORMAT_RAFTKV;
}

static int check_format(struct reader *reader, struct place place, struct json_object *object,
                        struct failure *failure) {
    bool matches = format_of(object) == reader->format;
    const char *warning = NULL;

    if (!matches && reader->format != FORMAT_RAFTKV)
        return fail_format(failure, place);
    if (!json_object_is_type(object, json_type_object))
        return fail_at(failure, place, "An item must be an object with a key and a value.");
    if (!matches && has(object, "value"))
        warning = "This item seems to come from etcd or Consul, but base64 is not decoded inside "
                  "\"items\". To decode it, import the original export.";
    else if (matches && json_object_get_uint64(json_object_object_get(object, "flags")) != 0)
        warning = "Consul's flags are not imported.";
    if (warning && !reader->warned) {
        source_warn(reader->source, place, warning);
        reader->warned = true;
    }
    return 0;
}

static int take_bytes(struct place place, const char *name, struct json_object *value,
                      bool is_base64, size_t size_max, ProtobufCBinaryData *bytes,
                      struct failure *failure) {
    if (bytes->data)
        return fail_at(failure, place, "%s is given twice.", name);
    bytes->data = json_bytes(value, is_base64, &bytes->len);
    if (!bytes->data)
        return fail_at(failure, place, "%s must be a string %s.", name,
                       is_base64 ? "in base64" : "in UTF-8 without \\u0000");
    if (bytes->len > size_max)
        return fail_at(failure, place, "%s has %zu bytes; the limit is %zu.", name, bytes->len,
                       size_max);
    return 0;
}

static int take_lease(enum format format, struct place place, struct json_object *value,
                      uint64_t *ret, struct failure *failure) {
    int64_t id = json_object_get_int64(value);

    /* etcd's IDs are signed, and its HTTP gateway prints them as strings. */
    if (format != FORMAT_ETCD && (!json_object_is_type(value, json_type_int) || id < 1))
        return fail_at(failure, place, "lease must be a positive integer.");
    *ret = (uint64_t)id;
    return 0;
}

static int take_mode(struct place place, struct json_object *value, struct export_item *item,
                     struct failure *failure) {
    item->has_mode = file_mode_parse(text_bytes(json_object_get_string(value) ?: ""), &item->mode);
    if (item->has_mode)
        return 0;
    return fail_at(failure, place, "mode must be \"644\", \"600\", \"755\" or \"700\".");
}

static int fill_item(enum format format, struct place place, struct json_object *object,
                     struct export_item *item, struct failure *failure) {
    json_object_object_foreach(object, name, value) {
        size_t length = json_name_length(name);
        bool is_base64 = name[length] != 0 || format == FORMAT_ETCD;
        int r = 0;

        if (length == 3 && strncmp(name, "key", 3) == 0)
            r = take_bytes(place, name, value, is_base64, KEY_SIZE_MAX, &item->key, failure);
        else if (length == 5 && strncmp(name, "value", 5) == 0)
            r = take_bytes(place, name, value, is_base64 || format == FORMAT_CONSUL, VALUE_SIZE_MAX,
                           &item->value, failure);
        else if (strcmp(name, "lease") == 0)
            r = take_lease(format, place, value, &item->lease, failure);
        else if (strcmp(name, "mode") == 0)
            r = take_mode(place, value, item, failure);
        else if (strcmp(name, "is_mode") == 0)
            item->is_mode = json_object_get_boolean(value);
        if (r != 0)
            return r;
    }
    if (item->key.len == 0)
        return fail_at(failure, place, "This item has no key.");
    if (item->mode != 0 && !file_may_have_mode(bytes_in(item->key)))
        return fail_at(failure, place,
                       "A key with the mode %s may have at most %zu bytes, and must not be "
                       "below " FILE_MODES_ROOT ".",
                       file_mode_text(item->mode), FILE_KEY_SIZE_MAX);
    if (!item->value.data && format != FORMAT_ETCD)
        return fail_at(failure, place, "This item has no value. Export without --keys-only.");
    return 0;
}

/* An export does not say which keys a session holds, so only the flags reveal a lock. */
static void warn_of_lock(const struct reader *reader, struct place place,
                         struct json_object *object, const struct export_item *item) {
    const uint64_t flags = json_object_get_uint64(json_object_object_get(object, "flags"));
    _cleanup_free_ char *key = NULL, *command = NULL, *message = NULL;

    if (flags != CONSUL_LOCK && flags != CONSUL_SEMAPHORE)
        return;
    key = xasprintf("%.*s", (int)item->key.len, (const char *)item->key.data ?: "");
    command = suggestion_with("delete", key);
    message = xasprintf("This key is a lock of Consul. Once imported, it never expires, and can "
                        "block that lock for good. After the import, run: %s",
                        command);
    source_warn(reader->source, place, message);
}

/* ---- items without a value ---- */

static int fail_keys_only(struct failure *failure, struct place place) {
    return fail_at(failure, place,
                   "This etcd export has no values, as if made with --keys-only. If the values "
                   "really are empty, add \"value\":\"\" to its first key.");
}

static struct export_item *held_items(const struct reader *reader, size_t *ret_count) {
    *ret_count = reader->held.size / sizeof(struct export_item);
    return (void *)reader->held.data;
}

/* Holds back an item without a value in reader->held, which takes ownership of the item's key. */
static int hold(struct reader *reader, struct place place, struct export_item *item,
                struct failure *failure) {
    reader->held_bytes += sizeof *item + item->key.len;
    if (reader->held_bytes > HELD_BYTES_MAX)
        return fail_keys_only(failure, place);
    buffer_append(&reader->held, item, sizeof *item);
    *item = (struct export_item){0};
    return 0;
}

static void drop_held(struct reader *reader) {
    size_t count;
    struct export_item *items = held_items(reader, &count);

    for (size_t i = 0; i < count; i++)
        item_deinit(&items[i]);
    reader->held.size = reader->held_bytes = 0;
}

static int take_held(struct reader *reader, struct failure *failure) {
    size_t count;
    struct export_item *items = held_items(reader, &count);
    int r = 0;

    for (size_t i = 0; i < count && r == 0; i++)
        r = reader->take(reader->data, &items[i], failure);
    drop_held(reader);
    return r;
}

/* Handles the items that are still held back at the end of an export, because none had a value. The
 * export counts as made with --keys-only, unless all of them have a lease: such keys are not
 * imported, so their values do not matter. */
static int settle_held(struct reader *reader, struct place start, struct failure *failure) {
    size_t count;
    const struct export_item *items = held_items(reader, &count);

    for (size_t i = 0; i < count; i++)
        if (items[i].lease == 0)
            return fail_keys_only(failure, start);
    return take_held(reader, failure);
}

/* ---- exports ---- */

static int take_item(struct reader *reader, enum format format, struct place place,
                     struct json_object *object, struct failure *failure) {
    _cleanup_(item_deinit) struct export_item item = {0};
    int r;

    reader->source->limit = reader->source->offset + BYTES_WITHOUT_ITEM_MAX;
    reader->format = format;
    reader->has_values |= format != FORMAT_ETCD || has(object, "value");
    if (++reader->count <= reader->skip)
        return 0;
    r = check_format(reader, place, object, failure);
    if (r == 0)
        r = fill_item(format, place, object, &item, failure);
    if (r == 0 && format == FORMAT_CONSUL)
        warn_of_lock(reader, place, object, &item);
    if (r == 0 && !reader->has_values)
        return hold(reader, place, &item, failure);
    if (r == 0)
        r = take_held(reader, failure);
    return r != 0 ? r : reader->take(reader->data, &item, failure);
}

static int take_member(void *data, struct place place, const char *member, bool is_element,
                       struct json_object *value, struct failure *failure) {
    struct reader *reader = data;
    bool is_etcd;

    if (!member)
        return take_item(reader, FORMAT_CONSUL, place, value, failure);
    if (strcmp(member, "more") == 0)
        reader->truncated = json_object_get_boolean(value);
    is_etcd = strcmp(member, "kvs") == 0;
    if (!is_etcd && strcmp(member, "items") != 0)
        return 0;
    if (!is_element)
        return fail_at(failure, place, "%s must be an array.", member);
    return take_item(reader, is_etcd ? FORMAT_ETCD : FORMAT_RAFTKV, place, value, failure);
}

static int read_one(struct reader *reader, struct failure *failure) {
    struct source *source = reader->source;
    int first = source_skip_blanks(source, true), r;
    struct place start = source->place;
    uint64_t before = reader->count;
    bool has_items = false;

    reader->truncated = reader->has_values = false;
    if (first == SOURCE_BROKEN)
        return -source->error;
    if (first == SOURCE_END)
        return fail_at(failure, start, "The input is empty.");
    if (first == '[')
        return json_read_array(source, NULL, take_member, reader, failure);
    if (first != '{')
        return fail_format(failure, start);
    r = json_read(source, "items", &has_items, take_member, reader, failure);
    if (r == 0)
        r = settle_held(reader, start, failure);
    if (r != 0 || has_items || reader->count > before)
        return r;
    return fail_at(failure, start,
                   "This object has no \"items\" (from \"raftkvctl list --output=json\") and no "
                   "\"kvs\" (from an \"etcdctl get -w json\" that found keys). To load a file of "
                   "settings, use the example load-settings; see guide/keys.md.");
}

int export_read(struct source *source, uint64_t skip, export_taker *take, void *data,
                struct failure *failure) {
    struct reader reader = {.source = source, .take = take, .data = data, .skip = skip};
    int r = source_begin(source, failure);

    if (r != 0)
        return r;
    source->limit = source->offset + BYTES_WITHOUT_ITEM_MAX;
    do
        r = read_one(&reader, failure);
    while (r == 0 && source_skip_blanks(source, true) != SOURCE_END);
    if (source->error == EFBIG)
        r = fail_at(failure, source->place, "The input goes on for more than %d MiB without a key.",
                    BYTES_WITHOUT_ITEM_MAX >> 20);
    drop_held(&reader);
    buffer_deinit(&reader.held);
    if (r == 0 && reader.truncated)
        source_warn(source, source->place, "This export is incomplete: it was cut at a limit.");
    if (r == 0 && reader.count < skip)
        source_warn(source, source->place, "--skip exceeds the number of keys in the input.");
    source->is_incomplete = reader.truncated || reader.count < skip;
    return r;
}
