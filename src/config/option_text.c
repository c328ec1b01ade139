#include "config/option_text.h"

#include <ctype.h>
#include <errno.h>
#include <stdcountof.h>
#include <string.h>
#include <sys/stat.h>

#include "base/utf8.h"

static char *skip_blanks(char *text) {
    while (isspace((unsigned char)*text))
        text++;
    return text;
}

/* Finds a trailing comment, which starts with a blank and one of the characters in `marks`. Returns
 * a pointer to that blank, or to the end of the text if there is no comment. */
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
    static const char *const unseen[] = {"\xC2\xA0", "\xE2\x80\x8B", "\xE2\x80\xAF", UTF8_BOM};
    size_t length = strlen(path);

    if (*find_comment(path, "#"))
        return "it seems to end with a comment";
    if (strstr(path, " //") || strstr(path, "\t//"))
        return "it seems to end with a comment";
    if (length && strchr(";,\\\"'", path[length - 1]))
        return "its last character looks like a typo";
    for (size_t i = 0; i < countof(unseen); i++)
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
    /* Accept a path that exists. Also accept one that this user cannot check, because the node may
     * have its data there. */
    if (stat(value, &status) == 0 || (errno != ENOENT && errno != ENOTDIR && errno != ENAMETOOLONG))
        return NULL;
    return *ret_doubt;
}
