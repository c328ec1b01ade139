#include "config/parser.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <syslog.h>

#include "base/cleanup.h"
#include "base/error.h"
#include "base/memory.h"
#include "base/shortage.h"
#include "base/spelling.h"
#include "base/utf8.h"
#include "config/option_text.h"

constexpr size_t NO_KEY = SIZE_MAX;
#define INVALID_LINE "the line is neither KEY=VALUE, nor [SECTION], nor a comment"

enum { NOT_ALIKE = 100 };

void config_parser_init(struct config_parser *parser, const struct config_schema *schema,
                        void *values, option_report report, void *report_data) {
    *parser = (struct config_parser){.schema = schema,
                                     .values = values,
                                     .places = xcalloc(schema->keys_count, sizeof *parser->places),
                                     .report = report,
                                     .report_data = report_data};
}

void config_parser_deinit(struct config_parser *parser) {
    for (size_t i = 0; parser->places && i < parser->schema->keys_count; i++)
        free(parser->places[i].file);
    free(TAKE(parser->places));
}

void config_report(struct config_parser *parser, int priority, const char *file, unsigned line,
                   const char *format, ...) {
    char message[1024];
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(message, sizeof message, format, arguments);
    va_end(arguments);
    for (char *c = message; *c; c++) /* the message may quote a value with any bytes */
        if (iscntrl((unsigned char)*c))
            *c = '?';
    parser->failed |= priority <= LOG_ERR;
    parser->reports++;
    parser->report(parser->report_data, priority, file, line, message);
}

void config_ignore_report(void *, int, const char *, unsigned, const char *) {
}

void config_keep_first_error(void *data, int priority, const char *file, unsigned line,
                             const char *message) {
    struct failure *failure = data;

    if (priority > LOG_ERR || failure->code != ERROR_OK)
        return;
    if (line)
        failure_set(failure, ERROR_INVALID_ARGUMENT, "%s:%u: %s", file, line, message);
    else
        failure_set(failure, ERROR_INVALID_ARGUMENT, "%s: %s", file, message);
}

/* ---- names ---- */

static size_t find_key(const struct config_schema *schema, const char *section, const char *name) {
    for (size_t i = 0; i < schema->keys_count; i++)
        if (strcmp(schema->key(i).section, section) == 0 && strcmp(schema->key(i).name, name) == 0)
            return i;
    return NO_KEY;
}

static bool has_section(const struct config_schema *schema, const char *section) {
    for (size_t i = 0; i < schema->keys_count; i++)
        if (strcmp(schema->key(i).section, section) == 0)
            return true;
    return false;
}

/* Returns how much two names differ. 0 means that they are equal. Any other result below NOT_ALIKE
 * means that `written` may be a misspelling of `known`. */
static size_t likeness(const char *written, const char *known) {
    struct spelling_match match;

    if (strcmp(written, known) == 0)
        return 0;
    if (!spelling_compare(written, known, &match))
        return NOT_ALIKE;
    if (match.distance <= 2 && match.distance <= match.shorter / 3)
        return 1 + match.distance;
    return match.shorter >= 5 && match.is_prefix ? 4 + match.distance : NOT_ALIKE;
}

/* Returns the key that is most similar to `name`, preferring a key in `section`. The result's name
 * is NULL if no key is similar. */
static struct config_key similar_key(const struct config_schema *schema, const char *section,
                                     const char *name) {
    struct config_key similar = {0};
    size_t least = SIZE_MAX;

    for (size_t i = 0; i < schema->keys_count; i++) {
        struct config_key key = schema->key(i);
        size_t alike = likeness(name, key.name);

        if (alike >= NOT_ALIKE)
            continue;
        alike = 2 * alike + (strcmp(section, key.section) != 0);
        if (alike < least) {
            least = alike;
            similar = key;
        }
    }
    return similar;
}

static const char *similar_section(const struct config_schema *schema, const char *section) {
    for (size_t i = 0; i < schema->keys_count; i++)
        if (likeness(section, schema->key(i).section) < NOT_ALIKE)
            return schema->key(i).section;
    return NULL;
}

/* ---- sections and keys ---- */

static void take_section(struct config_parser *parser, const char *file, unsigned line,
                         const char *section) {
    const struct config_schema *schema = parser->schema;
    const char *similar = similar_section(schema, section);

    if (has_section(schema, section))
        return;
    if (schema->foreign_section && strcmp(section, schema->foreign_section) == 0)
        config_report(parser, LOG_ERR, file, line, "%s", schema->foreign_error);
    else if (similar)
        config_report(parser, LOG_ERR, file, line, "unknown section [%.100s]; did you mean [%s]?",
                      section, similar);
    else
        config_report(parser, LOG_WARNING, file, line, "unknown section [%.100s], ignored",
                      section);
}

/* Reports an unknown key. A misspelled or misplaced key is an error. Any other KEY=VALUE line is
 * ignored, because its key may be from a newer version. */
static void refuse_key(struct config_parser *parser, const char *file, unsigned line,
                       const char *section, const char *name, bool is_equals) {
    struct config_key similar = similar_key(parser->schema, section, name);
    bool is_misplaced = similar.name && strcmp(similar.name, name) == 0;
    bool section_is_known = has_section(parser->schema, section);

    if (is_misplaced && section[0])
        config_report(parser, LOG_ERR, file, line, "%s= belongs under [%s], not under [%.100s]",
                      name, similar.section, section);
    else if (is_misplaced)
        config_report(parser, LOG_ERR, file, line,
                      "%s= belongs under [%s], but is outside any section", name, similar.section);
    else if (similar.name && (section_is_known || !section[0]))
        config_report(parser, LOG_ERR, file, line,
                      "unknown key %.100s=; did you mean %s= under [%s]?", name, similar.name,
                      similar.section);
    else if (!is_equals)
        config_report(parser, LOG_ERR, file, line, INVALID_LINE);
    else if (!section[0])
        config_report(parser, LOG_WARNING, file, line,
                      "the setting is outside any section, ignored");
    else if (section_is_known)
        config_report(parser, LOG_WARNING, file, line, "unknown key %.100s= in [%s], ignored", name,
                      section);
}

static void set_key(struct config_parser *parser, const char *file, unsigned line, size_t index,
                    char *text) {
    struct config_key key = parser->schema->key(index);
    struct config_place *place = &parser->places[index];
    char allowed[CONFIG_ALLOWED_SIZE], *value = text;
    const char *doubt, *wrong = option_text_read(text, key.is_path, &value, &doubt);
    const char *shown = key.is_confidential ? "" : value;

    if (wrong) {
        config_report(
            parser, LOG_ERR, file, line, "%s=%.300s is invalid: %s%s", key.name, shown, wrong,
            doubt ? "; write comments on lines of their own, or put the path in quotes" : "");
        return;
    }
    if (doubt)
        config_report(parser, LOG_WARNING, file, line,
                      "%s=%.300s is used as written because that directory exists, but %s; put it "
                      "in quotes if it is correct",
                      key.name, shown, doubt);
    if (!parser->schema->set(parser->values, index, value, allowed)) {
        config_report(parser, LOG_ERR, file, line, "%s=%.300s is invalid; expected %s", key.name,
                      shown, allowed);
        return;
    }
    if (*value && line && place->file && strcmp(place->file, file) == 0)
        config_report(parser, LOG_WARNING, file, line,
                      "%s= is also set in line %u; the later value is used", key.name, place->line);
    free(place->file);
    *place = (struct config_place){*value ? xstrdup(file) : NULL, line};
}

/* Stores the value of the key `name`, or reports that the key is unknown. `section` is "" before
 * the file's first section. `is_equals` is true if the line is KEY=VALUE, and false if it is
 * KEY:VALUE. */
static void take_key(struct config_parser *parser, const char *file, unsigned line,
                     const char *section, const char *name, char *text, bool is_equals) {
    const struct config_schema *schema = parser->schema;
    /* A misspelled section has already been reported. */
    const char *corrected = has_section(schema, section) ? NULL : similar_section(schema, section);
    size_t index = find_key(schema, corrected ? corrected : section, name);

    if (index == NO_KEY)
        refuse_key(parser, file, line, section, name, is_equals);
    else
        set_key(parser, file, line, index, text);
}

void config_parse_assignment(struct config_parser *parser, const char *origin, const char *text) {
    _cleanup_free_ char *name = xstrdup(text);
    char *value = strchr(name, '=');
    struct config_key key;

    if (!value) {
        config_report(parser, LOG_ERR, origin, 0, "expected KEY=VALUE, not %.100s", text);
        return;
    }
    *value++ = 0;
    key = similar_key(parser->schema, "", name);
    if (!key.name)
        config_report(parser, LOG_ERR, origin, 0,
                      "unknown key %.100s=; --help-config lists the keys", name);
    else if (strcmp(key.name, name) != 0)
        config_report(parser, LOG_ERR, origin, 0, "unknown key %.100s=; did you mean %s=?", name,
                      key.name);
    else
        set_key(parser, origin, 0, find_key(parser->schema, key.section, name), value);
}

/* ---- lines ---- */

enum {
    LINE_SIZE_MAX = 8192, /* with newline and NUL; more than a path or an address needs */
    FILE_SIZE_MAX = 1024 * 1024,
    REPORTS_MAX = 1000,
};

struct reader {
    FILE *stream;
    const char *file;
    struct config_parser *parser;
    unsigned line;
    size_t size; /* bytes read so far */
    char text[LINE_SIZE_MAX];
    char section[LINE_SIZE_MAX]; /* the current section; "" before the first section */
};

/* Whether the byte ends a line: "\n", "\r\n", or "\r" alone. */
static bool ends_line(struct reader *reader, int c) {
    int next;

    if (c != '\r')
        return c == '\n';
    next = getc(reader->stream);
    if (next == '\n')
        reader->size++;
    else if (next != EOF)
        ungetc(next, reader->stream);
    return true;
}

/* Reads one line, and stores as much of it as fits in reader->text. Returns the full length of the
 * line without its line ending, or -1 at the end of the file. */
static ssize_t read_line(struct reader *reader) {
    size_t length = 0, kept = 0;
    bool ended = false;
    int c;

    while (!ended && reader->size <= FILE_SIZE_MAX && (c = getc(reader->stream)) != EOF) {
        reader->size++;
        ended = ends_line(reader, c);
        if (ended)
            break;
        length++;
        if (kept + 1 < sizeof reader->text)
            reader->text[kept++] = (char)c;
    }
    reader->text[kept] = 0;
    return length || ended ? (ssize_t)length : -1;
}

static void parse_section(struct reader *reader, char *text) {
    char *end = strchr(text, ']'), *rest;

    if (!end) {
        config_report(reader->parser, LOG_ERR, reader->file, reader->line,
                      "the section header has no closing bracket");
        return;
    }
    rest = end + 1 + strspn(end + 1, " \t");
    if (*rest && !strchr(";#", *rest)) {
        config_report(reader->parser, LOG_ERR, reader->file, reader->line,
                      "there is text after the section header");
        return;
    }
    *end = 0;
    strcpy(reader->section, text + 1);
    take_section(reader->parser, reader->file, reader->line, reader->section);
}

static void parse_key(struct reader *reader, char *text) {
    char *delimiter = text + strcspn(text, "=:"), *end = delimiter;
    bool is_equals = *delimiter == '=';

    while (end > text && isspace((unsigned char)end[-1]))
        end--;
    if (!*delimiter || end == text || strcspn(text, " \t\"'") < (size_t)(end - text)) {
        config_report(reader->parser, LOG_ERR, reader->file, reader->line, INVALID_LINE);
        return;
    }
    *end = 0;
    take_key(reader->parser, reader->file, reader->line, reader->section, text, delimiter + 1,
             is_equals);
}

/* Parses the line in reader->text. Returns false if the rest of the file cannot be parsed. */
static bool take_line(struct reader *reader, size_t length) {
    char *text = reader->text;

    if (reader->size > FILE_SIZE_MAX) {
        config_report(reader->parser, LOG_ERR, reader->file, reader->line,
                      "the file is larger than the limit of %d bytes", FILE_SIZE_MAX);
        return false;
    }
    if (reader->parser->reports >= REPORTS_MAX) {
        config_report(
            reader->parser, LOG_ERR, reader->file, reader->line,
            "the rest is not read, because the limit of %d errors and warnings is reached",
            REPORTS_MAX);
        return false;
    }
    if (reader->line == 1 && utf16_is_likely(text, length)) {
        config_report(reader->parser, LOG_ERR, reader->file, 0,
                      "the file is written in UTF-16; save it as UTF-8");
        return false;
    }
    if (length + 2 > sizeof reader->text) {
        config_report(reader->parser, LOG_ERR, reader->file, reader->line,
                      "the line is longer than the limit of %zu bytes", sizeof reader->text - 2);
        return true;
    }
    if (strlen(text) < length) {
        config_report(reader->parser, LOG_ERR, reader->file, reader->line,
                      "the line contains a NUL byte");
        return true;
    }
    if (reader->line == 1)
        text += utf8_skip_bom(text) - text;
    while (isspace((unsigned char)*text))
        text++;
    if (*text == '[')
        parse_section(reader, text);
    else if (*text && *text != '#' && *text != ';')
        parse_key(reader, text);
    return true;
}

static void report_errno(struct config_parser *parser, const char *file, const char *action,
                         int error) {
    parser->had_shortage |= is_shortage(-error);
    config_report(parser, LOG_ERR, file, 0, "cannot %s: %s", action, strerror(error));
}

void config_parse_file(struct config_parser *parser, const char *file) {
    _cleanup_fclose_ FILE *stream = fopen(file, "re");
    _cleanup_free_ struct reader *reader = xcalloc(1, sizeof *reader);
    ssize_t length;

    *reader = (struct reader){.stream = stream, .file = file, .parser = parser};
    if (!stream && errno == ENOENT) {
        config_report(parser, LOG_ERR, file, 0,
                      "no such file; create it (an empty file selects the defaults)");
        return;
    }
    if (!stream) {
        report_errno(parser, file, "open the file", errno);
        return;
    }
    errno = 0;
    while ((length = read_line(reader)) >= 0) {
        reader->line++;
        if (!take_line(reader, (size_t)length))
            return;
    }
    if (ferror(stream))
        report_errno(parser, file, "read the file", errno ? errno : EIO);
}

/* ---- drop-ins ---- */

static int is_configuration(const struct dirent *entry) {
    size_t length = strlen(entry->d_name);

    return entry->d_name[0] != '.' && length > 5 &&
           strcmp(entry->d_name + length - 5, ".conf") == 0;
}

/* Compares file names byte by byte, so that their order does not depend on the locale. */
static int by_name(const struct dirent **a, const struct dirent **b) {
    return strcmp((*a)->d_name, (*b)->d_name);
}

int config_list_files(const char *directory, struct dirent ***ret) {
    int count = scandir(directory, ret, is_configuration, by_name);

    return count < 0 ? -errno : count;
}

bool config_parse_drop_ins(struct config_parser *parser, const char *file) {
    _cleanup_free_ char *directory = xasprintf("%s.d", file);
    struct dirent **entries = NULL;
    int count = config_list_files(directory, &entries);

    if (count < 0 && count != -ENOENT)
        report_errno(parser, directory, "list the drop-ins", -count);
    for (int i = 0; i < count; i++) {
        _cleanup_free_ char *path = xasprintf("%s/%s", directory, entries[i]->d_name);

        config_parse_file(parser, path);
        free(entries[i]);
    }
    free(entries);
    return count > 0;
}
