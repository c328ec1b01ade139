/* The configuration file: a mapping with the names of the flags as keys, and a few sections. */
#include <ctype.h>
#include <inttypes.h>
#include <stdcountof.h>
#include <strings.h>
#include <syslog.h>
#include <yaml.h>

#include "base/check.h"
#include "etcd_command/sources.h"

/* Limits on the traversal, because YAML aliases can make a small file repeat or contain itself. */
enum { DEPTH_MAX = 8, NODES_MAX = 10000 };
enum { NESTING_MAX = 64 }; /* of lists and mappings */

struct section {
    const char *name;
    const char *prefix; /* prepended to a key of the section to get its flag's name */
};

static const struct section top_level = {"", ""};
static const struct section sections[] = {
    {"client-transport-security", ""},
    {"peer-transport-security", "peer-"},
    {"socket-options", "socket-"},
    {"discovery-config", "discovery-"},
};

/* The keys of the file that are named differently from their flags. */
static const struct {
    const char *section, *key, *flag;
} renamed[] = {
    {"", "experimental-snapshot-catch-up-entries", "experimental-snapshot-catchup-entries"},
    {"client-transport-security", "allowed-cn", "client-cert-allowed-cn"},
    {"client-transport-security", "allowed-hostname", "client-cert-allowed-hostname"},
    {"client-transport-security", "crl-file", "client-crl-file"},
    {"peer-transport-security", "allowed-cn", "peer-cert-allowed-cn"},
    {"peer-transport-security", "allowed-hostname", "peer-cert-allowed-hostname"},
};

struct reader {
    struct settings *settings;
    const char *file;
    yaml_document_t document;
    unsigned nodes; /* visited so far */
    struct failure *failure;
};

static int refuse(const struct reader *reader, const yaml_node_t *node, const char *reason) {
    return failure_set(reader->failure, ERROR_INVALID_ARGUMENT, "%s:%zu: %s.", reader->file,
                       node->start_mark.line + 1, reason);
}

static const yaml_node_t *node_at(struct reader *reader, int index) {
    const yaml_node_t *node = yaml_document_get_node(&reader->document, index);

    check(node);
    reader->nodes++;
    return node;
}

/* Returns the text of a scalar. Returns NULL if the node is no scalar, or contains a NUL byte. */
static const char *text_of(const yaml_node_t *node) {
    const char *text = node->type == YAML_SCALAR_NODE ? (char *)node->data.scalar.value : NULL;

    return text && strlen(text) == node->data.scalar.length ? text : NULL;
}

/* Whether the node is one of these words, without quotes. */
static bool is_word(const yaml_node_t *node, const char *const *words) {
    const char *text = text_of(node);

    for (; text && node->data.scalar.style == YAML_PLAIN_SCALAR_STYLE && *words; words++)
        if (strcasecmp(text, *words) == 0)
            return true;
    return false;
}

#define IS_WORD(node, ...) is_word(node, (const char *const[]){__VA_ARGS__, NULL})

static bool is_empty(const yaml_node_t *node) {
    const char *text = text_of(node);

    return (text && !*text) || IS_WORD(node, "~", "null");
}

/* ---- values ---- */

static char *join_sequence(struct reader *reader, const yaml_node_t *node) {
    _cleanup_(buffer_deinit) struct buffer list = BUFFER_NULL;

    for (const int *item = node->data.sequence.items.start; item < node->data.sequence.items.top;
         item++) {
        const char *text = text_of(node_at(reader, *item));

        if (!text || list.size > YAML_FILE_MAX)
            return NULL;
        if (list.size > 0)
            buffer_append(&list, ",", 1);
        if (*text)
            buffer_append_text(&list, text);
    }
    buffer_append(&list, "", 1);
    return (char *)TAKE(list.data);
}

/* Converts a whole number in floating-point notation, such as 8.589934592e+09, to an integer
 * string. Programs that write YAML through JSON produce that form for large numbers. Returns NULL
 * if the node is not such a number. */
static char *integer_of_float(const yaml_node_t *node) {
    const char *text = text_of(node);
    char *end;
    double number = strtod(text, &end);

    if (*end || text[strspn(text, "+-.eE0123456789")] || !strpbrk(text, ".eE") ||
        !(number > -0x1p63 && number < 0x1p63) || number != (double)(int64_t)number)
        return NULL;
    return xasprintf("%" PRId64, (int64_t)number);
}

static bool takes_number(const struct setting *setting) {
    return setting->type == SETTING_COUNT || setting->type == SETTING_INTEGER ||
           setting->type == SETTING_DURATION ||
           strcmp(setting->name, "auto-compaction-retention") == 0;
}

/* Converts a YAML value to the text (malloc'd) that the setting's flag would take. Returns NULL if
 * the node is of the wrong kind, such as a list where a scalar is needed. */
static char *flag_value(struct reader *reader, const struct setting *setting,
                        const yaml_node_t *node) {
    const char *text = text_of(node);
    _cleanup_free_ char *integer = text && takes_number(setting) ? integer_of_float(node) : NULL;

    if (integer)
        text = integer;
    if (node->type == YAML_SEQUENCE_NODE && setting->type == SETTING_LIST)
        return join_sequence(reader, node);
    if (!text)
        return NULL;
    if (setting->type == SETTING_BOOLEAN && IS_WORD(node, "y", "yes", "on"))
        return xstrdup("true");
    if (setting->type == SETTING_BOOLEAN && IS_WORD(node, "n", "no", "off"))
        return xstrdup("false");
    if (setting->type == SETTING_DURATION && !text[strspn(text, "-0123456789")])
        return xasprintf("%sns", text);
    return xstrdup(text);
}

/* ---- keys ---- */

static char *flag_name(const struct section *section, const char *key) {
    bool has_prefix = strncasecmp(key, section->prefix, strlen(section->prefix)) == 0;
    char *name;

    for (size_t i = 0; i < countof(renamed); i++)
        if (strcmp(section->name, renamed[i].section) == 0 && strcasecmp(key, renamed[i].key) == 0)
            return xstrdup(renamed[i].flag);
    name = xasprintf("%s%.100s", has_prefix ? "" : section->prefix, key);
    for (char *c = name; *c; c++)
        *c = (char)tolower((unsigned char)*c);
    return name;
}

static int take_setting(struct reader *reader, const struct section *section,
                        const yaml_node_t *key, const yaml_node_t *node) {
    _cleanup_free_ char *name = flag_name(section, text_of(key)), *value = NULL;
    _cleanup_free_ char *origin =
        xasprintf("%s:%zu: %.100s", reader->file, key->start_mark.line + 1, text_of(key));
    const struct setting *setting = setting_find(name, NULL);
    int r;

    if (setting && strcmp(name, "config-file") == 0)
        setting = NULL;
    if (is_empty(node))
        return 0;
    if (!setting) {
        settings_note(reader->settings, LOG_WARNING,
                      "%s has no effect: it is not a setting of etcd.", origin);
        return 0;
    }
    value = flag_value(reader, setting, node);
    if (value)
        r = settings_set(reader->settings, name, value, origin, reader->failure);
    else
        r = failure_set(reader->failure, ERROR_INVALID_ARGUMENT, "%s: expected %s.", origin,
                        setting->type == SETTING_LIST ? "a list of texts" : "a single value");
    if (r == 0 || setting->treatment != NO_EFFECT)
        return r;
    /* If a setting has no effect, an invalid value is not an error. etcd may never have looked at
     * the value, because it reads only some of its flags from the file. */
    settings_note(reader->settings, LOG_NOTICE, "%s has no effect: %s.", origin, setting->note);
    return 0;
}

static const struct section *find_section(const char *key) {
    for (size_t i = 0; i < countof(sections); i++)
        if (strcasecmp(key, sections[i].name) == 0)
            return &sections[i];
    return NULL;
}

/*
 * The order in which the entries of a mapping are read. A later value replaces an earlier one, so
 * merged mappings ("<<") come first. The sections come last, because etcd reads TLS settings only
 * from them.
 */
enum pass { PASS_MERGES, PASS_SETTINGS, PASS_SECTIONS, PASSES };

static int take_mapping(struct reader *reader, const struct section *section,
                        const yaml_node_t *node, unsigned depth);

static int take_merge(struct reader *reader, const struct section *section, const yaml_node_t *node,
                      unsigned depth) {
    int r = 0;

    if (node->type != YAML_SEQUENCE_NODE)
        return take_mapping(reader, section, node, depth);
    /* The first of several mappings has precedence. */
    for (const int *item = node->data.sequence.items.top;
         r == 0 && item > node->data.sequence.items.start; item--)
        r = take_mapping(reader, section, node_at(reader, item[-1]), depth);
    return r;
}

static int take_pair(struct reader *reader, const struct section *section,
                     const yaml_node_pair_t *pair, enum pass pass, unsigned depth) {
    const yaml_node_t *key = node_at(reader, pair->key), *value = node_at(reader, pair->value);
    const struct section *inner;

    if (!text_of(key))
        return refuse(reader, key, "expected the name of a setting");
    if (IS_WORD(key, "<<"))
        return pass == PASS_MERGES ? take_merge(reader, section, value, depth + 1) : 0;
    inner = section == &top_level ? find_section(text_of(key)) : NULL;
    if (inner)
        return pass == PASS_SECTIONS ? take_mapping(reader, inner, value, depth + 1) : 0;
    return pass == PASS_SETTINGS ? take_setting(reader, section, key, value) : 0;
}

static int take_mapping(struct reader *reader, const struct section *section,
                        const yaml_node_t *node, unsigned depth) {
    if (is_empty(node))
        return 0;
    if (node->type != YAML_MAPPING_NODE)
        return refuse(reader, node, "expected lines of the form \"key: value\"");
    for (enum pass pass = PASS_MERGES; pass < PASSES; pass++)
        for (const yaml_node_pair_t *pair = node->data.mapping.pairs.start;
             pair < node->data.mapping.pairs.top; pair++) {
            int r = depth > DEPTH_MAX || reader->nodes > NODES_MAX
                        ? refuse(reader, node, "there are too many keys or aliases")
                        : take_pair(reader, section, pair, pass, depth);

            if (r != 0)
                return r;
        }
    return 0;
}

/* Limits the nesting depth and the number of anchors before libyaml builds the document, because
 * its running time is quadratic in both. Syntax errors are reported later, when the document is
 * built. */
static int check_size(const char *file, struct bytes text, struct failure *failure) {
    _cleanup_(yaml_parser_delete) yaml_parser_t parser = {0};
    unsigned nesting = 0;
    yaml_event_t event;

    check(yaml_parser_initialize(&parser));
    yaml_parser_set_input_string(&parser, text.data, text.size);
    for (unsigned count = 0; yaml_parser_parse(&parser, &event); count++) {
        yaml_event_type_t type = event.type;
        size_t line = event.start_mark.line + 1;

        yaml_event_delete(&event);
        if (type == YAML_DOCUMENT_END_EVENT || type == YAML_STREAM_END_EVENT)
            break;
        nesting += type == YAML_SEQUENCE_START_EVENT || type == YAML_MAPPING_START_EVENT;
        nesting -= type == YAML_SEQUENCE_END_EVENT || type == YAML_MAPPING_END_EVENT;
        if (nesting > NESTING_MAX)
            return failure_set(failure, ERROR_INVALID_ARGUMENT,
                               "%s:%zu: lists and mappings are nested more than %d levels deep.",
                               file, line, NESTING_MAX);
        if (count > NODES_MAX)
            return failure_set(failure, ERROR_INVALID_ARGUMENT,
                               "%s:%zu: there are more than %d keys and values.", file, line,
                               NODES_MAX);
    }
    return 0;
}

int yaml_settings_parse(struct settings *settings, const char *file, struct bytes text,
                        struct failure *failure) {
    struct reader reader = {.settings = settings, .file = file, .failure = failure};
    _cleanup_(yaml_parser_delete) yaml_parser_t parser = {0};
    const yaml_node_t *root;
    int r;

    if (text.size == 0)
        return 0;
    r = check_size(file, text, failure);
    if (r != 0)
        return r;
    check(yaml_parser_initialize(&parser));
    yaml_parser_set_input_string(&parser, text.data, text.size);
    if (!yaml_parser_load(&parser, &reader.document))
        return failure_set(failure, ERROR_INVALID_ARGUMENT, "%s:%zu: invalid YAML: %s.", file,
                           parser.problem_mark.line + 1, parser.problem ?: "out of memory");
    root = yaml_document_get_root_node(&reader.document);
    r = root ? take_mapping(&reader, &top_level, root, 0) : 0;
    yaml_document_delete(&reader.document);
    return r;
}
