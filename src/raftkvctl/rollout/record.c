#include "raftkvctl/rollout/record.h"

#include "base/escape.h"
#include "base/starts_with.h"
#include "raftkvctl/output/json.h"

enum { RECORD_SIZE_MAX = 16384, TIME_BITS = 40 };

char *rollout_key(const char *prefix, const char *name) {
    return xasprintf(ROLLOUT_ROOT "%s/%s", prefix, name);
}

char *record_key_text(const struct raftkv_item *item) {
    return xasprintf("%.*s", (int)item->key.size, (const char *)item->key.data);
}

bool rollout_is_own_prefix(const char *prefix) {
    return starts_with(prefix, ROLLOUT_ROOT);
}

const char *machine_state_name(enum machine_state state) {
    static const char *const names[] = {
        [MACHINE_WAITING] = "waiting", [MACHINE_UPDATING] = "updating",
        [MACHINE_CURRENT] = "current", [MACHINE_REJECTED] = "rejected",
        [MACHINE_FAILED] = "failed",   [MACHINE_DENIED] = "denied",
        [MACHINE_STOPPED] = "stopped", [MACHINE_ABSENT] = "absent",
    };

    return names[state];
}

bool report_is_same_machine(const struct rollout_report *a, const struct rollout_report *b) {
    return strcmp(a->host, b->host) == 0 && strcmp(a->directory, b->directory) == 0;
}

const char *report_reason(const struct rollout_report *report) {
    if (*report->reason)
        return report->reason;
    if (report->place == PLACE_FIRST && report->state != MACHINE_UPDATING)
        return "Its rollback has failed.";
    return "It vanished during its update, possibly because of the new files.";
}

/* ---- JSON ---- */

/* Describes one member of a struct for the conversion to and from JSON. The member is a char array
 * of `size` bytes, or a uint64_t if `size` is 0. The JSON omits empty strings and zeros. */
struct record_field {
    const char *name;
    size_t offset, size;
};

#define NUMBER(type, member) #member, offsetof(struct type, member), 0
#define TEXT(type, member) #member, offsetof(struct type, member), sizeof((struct type *)0)->member

#define DIGEST(name, type, member) \
    name, offsetof(struct type, member), sizeof((struct type *)0)->member

static const struct record_field report_fields[] = {
    {TEXT(rollout_report, host)},
    {TEXT(rollout_report, directory)},
    {DIGEST("held", rollout_report, held.text)},
    {DIGEST("held_modes", rollout_report, held.modes)},
    {NUMBER(rollout_report, revision)},
    {DIGEST("wanted", rollout_report, wanted.text)},
    {DIGEST("wanted_modes", rollout_report, wanted.modes)},
    {NUMBER(rollout_report, seen)},
    {TEXT(rollout_report, reason)},
    {TEXT(rollout_report, output)},
    {NUMBER(rollout_report, token)},
    {DIGEST("id", rollout_report, id.text)},
    {NUMBER(rollout_report, place)},
    {0},
};

static const struct record_field push_fields[] = {
    {TEXT(push_record, user)},
    {TEXT(push_record, host)},
    {NUMBER(push_record, time)},
    {NUMBER(push_record, revision)},
    {DIGEST("version", push_record, version.text)},
    {DIGEST("modes", push_record, version.modes)},
    {NUMBER(push_record, undo)},
    {0},
};

/* Adds the fields of `record` to the JSON `object`, and returns the result as malloc'd text. Frees
 * `object`. */
static char *encode(struct json_object *object, const struct record_field *field,
                    const void *record) {
    char *text;

    for (; field->name; field++) {
        const void *member = (const char *)record + field->offset;

        if (field->size > 0 && *(const char *)member)
            json_add_string(object, field->name, member);
        else if (field->size == 0 && *(const uint64_t *)member > 0)
            json_add_number(object, field->name, *(const uint64_t *)member);
    }
    text = xstrdup(json_object_to_json_string_ext(object, JSON_C_TO_STRING_NOSLASHESCAPE));
    json_object_put(object);
    return text;
}

static const char *text_member(const struct json_object *object, const char *name) {
    return json_object_get_string(json_object_object_get(object, name)) ?: "";
}

/* Fills the record's fields from JSON. Returns the parsed value, which the caller releases, or
 * NULL. */
static struct json_object *decode(struct raftkv_bytes value, const struct record_field *field,
                                  void *record) {
    _cleanup_free_ char *text = NULL;
    struct json_object *object;

    if (value.size == 0 || value.size > RECORD_SIZE_MAX)
        return NULL;
    text = xasprintf("%.*s", (int)value.size, (const char *)value.data);
    object = json_tokener_parse(text);
    for (; field->name; field++) {
        void *member = (char *)record + field->offset;

        if (field->size > 0)
            escape_line(member, field->size, text_member(object, field->name));
        else
            *(uint64_t *)member =
                json_object_get_uint64(json_object_object_get(object, field->name));
    }
    return object;
}

char *report_encode(const struct rollout_report *report) {
    struct json_object *object = json_object_new_object();

    json_add_string(object, "state", machine_state_name(report->state));
    return encode(object, report_fields, report);
}

bool report_decode(struct raftkv_bytes value, struct rollout_report *ret) {
    /* The state stays MACHINE_WAITING if the JSON names a state that this release does not know. */
    struct rollout_report report = {.state = MACHINE_WAITING};
    struct json_object *object = decode(value, report_fields, &report);

    for (enum machine_state state = 0; state < MACHINE_STOPPED; state++)
        if (strcmp(text_member(object, "state"), machine_state_name(state)) == 0)
            report.state = state;
    json_object_put(object);
    if (!*report.directory)
        return false;
    *ret = report;
    return true;
}

char *push_record_encode(const struct push_record *record) {
    return encode(json_object_new_object(), push_fields, record);
}

bool push_record_decode(struct raftkv_bytes value, struct push_record *ret) {
    struct push_record record = {0};

    json_object_put(decode(value, push_fields, &record));
    if (record.revision == 0 || record.time >> TIME_BITS != 0)
        return false;
    *ret = record;
    return true;
}
