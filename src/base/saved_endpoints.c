#include "base/saved_endpoints.h"

#include <string.h>

#include "base/address.h"
#include "base/file.h"

#define ENDPOINTS_FIRST_LINE "# Created by \"raftkvctl join\".\n"
#define MEMBERS_FIRST_LINE \
    "# Created by raftkvctl, for the case that this machine's node is down.\n"
#define SETTING "\nEndpoints="
#define COMMENT "\n" SAVED_MEMBERS_COMMENT

enum { FILE_SIZE_MAX = 64 * 1024 };

/* ---- lists ---- */

bool endpoint_list_has(const char *list, const char *address) {
    char entry[ADDRESS_MAX + 1];

    while (list && address_list_next(&list, entry))
        if (strcmp(entry, address) == 0)
            return true;
    return false;
}

void endpoint_list_add(char **list, const char *address) {
    _cleanup_free_ char *start = *list;

    *list = start ? xasprintf("%s %s", start, address) : xstrdup(address);
}

void endpoint_list_merge(char **list, const char *other) {
    char address[ADDRESS_MAX + 1];

    while (other && address_list_next(&other, address))
        if (!endpoint_list_has(*list, address))
            endpoint_list_add(list, address);
}

bool endpoint_lists_overlap(const char *list, const char *other) {
    char address[ADDRESS_MAX + 1];

    while (list && address_list_next(&list, address))
        if (endpoint_list_has(other, address))
            return true;
    return false;
}

/* ---- reading ---- */

/* Returns the text (malloc'd), or NULL unless it has this first line. */
static char *load(const char *path, const char *first_line) {
    struct buffer contents = BUFFER_NULL;
    int r = file_load(path, O_NONBLOCK, FILE_SIZE_MAX - 1, &contents);
    _cleanup_free_ char *text = (char *)contents.data;

    return r == 0 && strncmp(text, first_line, strlen(first_line)) == 0 ? TAKE(text) : NULL;
}

static const char *find_last(const char *text, const char *start) {
    const char *last = NULL;

    for (const char *at = text; at && (at = strstr(at, start)); at++)
        last = at;
    return last;
}

/* The valid addresses in the last line with this start. `text` may be NULL. */
static char *list_in(const char *text, const char *start) {
    const char *line = find_last(text, start);
    _cleanup_free_ char *value = NULL;
    char *rest, *address, *list = NULL;

    if (!line)
        return NULL;
    rest = value = xstrdup(line + strlen(start));
    value[strcspn(value, "\r\n")] = '\0';
    while ((address = endpoint_next(&rest)))
        if (address_valid(address))
            endpoint_list_add(&list, address);
    return list;
}

char *saved_endpoints_read(const char *path) {
    _cleanup_free_ char *text = load(path, ENDPOINTS_FIRST_LINE);

    return list_in(text, SETTING);
}

char *saved_members_read(const char *path) {
    _cleanup_free_ char *text = load(path, MEMBERS_FIRST_LINE);

    return list_in(text, SETTING);
}

char *saved_endpoints_find(const char *directory) {
    _cleanup_free_ char *endpoints = xasprintf("%s/" SAVED_ENDPOINTS_FILE, directory);
    _cleanup_free_ char *members = xasprintf("%s/" SAVED_MEMBERS_FILE, directory);

    return saved_endpoints_read(endpoints) ?: saved_members_read(members);
}

/* ---- following the members ---- */

/* Returns a copy in which the last line with this start, if there is one, is replaced. */
static char *replace_line(const char *text, const char *start, const char *replacement) {
    const char *line = find_last(text, start);

    if (!line)
        return xstrdup(text);
    return xasprintf("%.*s%s%s", (int)(line - text), text, replacement, strchrnul(line + 1, '\n'));
}

char *saved_endpoints_revise(const char *path, const char *members) {
    _cleanup_free_ char *text = load(path, ENDPOINTS_FIRST_LINE);
    _cleanup_free_ char *saved = list_in(text, SETTING), *former = list_in(text, COMMENT);
    _cleanup_free_ char *list = NULL, *lines = NULL, *uncommented = NULL, *revised = NULL;
    char address[ADDRESS_MAX + 1];

    if (!text || !endpoint_lists_overlap(saved, members))
        return NULL;
    for (const char *rest = saved; address_list_next(&rest, address);)
        if (endpoint_list_has(members, address) || !endpoint_list_has(former, address))
            endpoint_list_add(&list, address);
    endpoint_list_merge(&list, members);
    lines = xasprintf(COMMENT "%s" SETTING "%s", members, list);
    uncommented = replace_line(text, COMMENT, "");
    revised = replace_line(uncommented, SETTING, lines);
    return strcmp(revised, text) != 0 ? TAKE(revised) : NULL;
}

char *saved_members_revise(const char *path, const char *members) {
    _cleanup_free_ char *saved = saved_members_read(path);

    if (saved ? strcmp(saved, members) == 0 : path_exists(path))
        return NULL;
    return xasprintf(MEMBERS_FIRST_LINE "Endpoints=%s\n", members);
}
