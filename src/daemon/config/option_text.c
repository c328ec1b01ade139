#include "daemon/config/option_text.h"

#include <ctype.h>
#include <errno.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>

/* ---- values ---- */

static char *skip_blanks(char *text) {
    while (isspace((unsigned char)*text))
        text++;
    return text;
}

/* Returns the blank before a comment, or the end of the text. */
static char *find_comment(char *text, const char *marks) {
    for (char *c = text; *c; c++)
        if (isspace((unsigned char)*c) && c[1] && strchr(marks, c[1]))
            return c;
    return text + strlen(text);
}

static void cut(char *begin, char *end) {
    while (end > begin && isspace((unsigned char)end[-1]))
        end--;
    *end = 0;
}

static const char *read_quoted(char *text, char **ret_value) {
    char *end = strchr(text + 1, *text), *rest;

    if (!end)
        return "the closing quote is missing";
    rest = skip_blanks(end + 1);
    if (*rest && *rest != '#' && *rest != ';')
        return "there is text after the closing quote";
    *end = 0;
    *ret_value = text + 1;
    return NULL;
}

/* Returns why the path may include text that was not meant to be part of it, or NULL. */
static const char *doubt_path(char *path) {
    static const char *const unseen[] = {"\xC2\xA0", "\xE2\x80\x8B", "\xE2\x80\xAF",
                                         "\xEF\xBB\xBF"};
    size_t length = strlen(path);

    if (*find_comment(path, "#"))
        return "it seems to end with a comment";
    if (strstr(path, " //") || strstr(path, "\t//"))
        return "it seems to end with a comment";
    if (length && strchr(";,\\\"'", path[length - 1]))
        return "its last character looks like a typo";
    for (size_t i = 0; i < sizeof unseen / sizeof *unseen; i++)
        if (strstr(path, unseen[i]))
            return "it contains an invisible character";
    return NULL;
}

const char *option_text_read(char *text, bool is_path, char **ret_value, const char **ret_doubt) {
    char *value = skip_blanks(text);
    struct stat status;
    size_t length;

    *ret_doubt = NULL;
    if (*value == '"' || *value == '\'')
        return read_quoted(value, ret_value);
    if (value > text && (*value == '#' || *value == ';'))
        *value = 0;
    cut(value, find_comment(value, is_path ? ";" : ";#"));
    *ret_value = value;
    length = strlen(value);
    if (!is_path && length && value[length - 1] == '\\')
        return "a value cannot continue on the next line";
    if (!is_path || !(*ret_doubt = doubt_path(value)))
        return NULL;
    /* Keep a path that this user cannot check: the node may have its data there. */
    if (stat(value, &status) == 0 || (errno != ENOENT && errno != ENOTDIR && errno != ENAMETOOLONG))
        return NULL;
    return *ret_doubt;
}

/* ---- names ---- */

enum { NAME_SIZE = 48 };

/* Converts to lower case, and drops blanks, - and _. Returns false if the name is too long. */
static bool simplify(const char *name, char simple[static NAME_SIZE]) {
    size_t n = 0;

    for (; *name && n + 1 < NAME_SIZE; name++)
        if (!strchr("-_ \t", *name))
            simple[n++] = (char)tolower((unsigned char)*name);
    simple[n] = 0;
    return !*name;
}

/* The Levenshtein distance. */
static size_t distance(const char *a, const char *b) {
    size_t row[NAME_SIZE], width = strlen(b);

    for (size_t j = 0; j <= width; j++)
        row[j] = j;
    for (size_t i = 1; a[i - 1]; i++) {
        size_t corner = row[0];

        row[0] = i;
        for (size_t j = 1; j <= width; j++) {
            size_t best = corner + (a[i - 1] != b[j - 1]);

            corner = row[j];
            best = best < row[j] + 1 ? best : row[j] + 1;
            row[j] = best < row[j - 1] + 1 ? best : row[j - 1] + 1;
        }
    }
    return row[width];
}

enum { NOT_ALIKE = 100 };

/* 0: equal; below NOT_ALIKE: one may be a misspelling of the other. */
static size_t likeness(const char *written, const char *known) {
    char a[NAME_SIZE], b[NAME_SIZE];
    size_t shorter, apart;

    if (strcmp(written, known) == 0)
        return 0;
    if (!simplify(written, a) || !simplify(known, b))
        return NOT_ALIKE;
    shorter = strlen(a) < strlen(b) ? strlen(a) : strlen(b);
    apart = distance(a, b);
    if (apart <= 2 && apart <= shorter / 3)
        return 1 + apart;
    return shorter >= 5 && strncmp(a, b, shorter) == 0 ? 4 + apart : NOT_ALIKE;
}

const struct option_key *option_meant(const char *section, const char *name) {
    const struct option_key *meant = NULL;
    size_t least = 2 * NOT_ALIKE;

    for (size_t i = 0; i < KEY_COUNT; i++) {
        const struct option_key *key = &option_keys[i];
        size_t alike = likeness(name, key->name);

        if (alike >= NOT_ALIKE)
            continue;
        alike = 2 * alike + (strcmp(section, key->section) != 0);
        if (alike < least) {
            least = alike;
            meant = key;
        }
    }
    return meant;
}

const char *option_section_meant(const char *section) {
    for (size_t i = 0; i < KEY_COUNT; i++)
        if (likeness(section, option_keys[i].section) < NOT_ALIKE)
            return option_keys[i].section;
    return NULL;
}
