#include "cluster/saved_endpoints.h"

#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/address.h"
#include "base/environment.h"
#include "base/file.h"
#include "base/starts_with.h"
#include "base/text_join.h"
#include "base/utf8.h"

#define ENDPOINTS_FIRST_LINE "# Created by \"raftkvctl join\".\n"
#define MEMBERS_FIRST_LINE \
    "# Created by raftkvctl, for the case that this machine's node is down.\n"
#define SETTING "Endpoints"
#define COMMENT "# Members"
#define BLANKS " \t"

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
    text_join(list, " ", address);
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

/* Inserts `address` at a random position in *list, which has `count` entries. */
static void insert_at_random(char **list, unsigned count, const char *address) {
    _cleanup_free_ char *old = TAKE(*list);
    const char *rest = old ?: "";
    char entry[ADDRESS_MAX + 1];
    unsigned place;

    if (getrandom(&place, sizeof place, GRND_NONBLOCK) != sizeof place)
        place = count;
    for (place %= count + 1; place > 0 && address_list_next(&rest, entry); place--)
        endpoint_list_add(list, entry);
    endpoint_list_add(list, address);
    endpoint_list_merge(list, rest);
}

char *endpoint_list_spread(const char *earlier, const char *members) {
    char address[ADDRESS_MAX + 1], *list = NULL;
    unsigned count = 0;

    while (earlier && address_list_next(&earlier, address)) {
        if (!endpoint_list_has(members, address))
            continue;
        endpoint_list_add(&list, address);
        count++;
    }
    while (address_list_next(&members, address))
        if (!endpoint_list_has(list, address))
            insert_at_random(&list, count++, address);
    return list;
}

/* ---- reading ---- */

/* Whether the text starts with this line. Ignores a byte order mark, trailing blanks and a carriage
 * return, which an editor may have added. */
static bool has_first_line(const char *text, const char *line) {
    size_t length = strlen(line) - strlen("\n");

    text = utf8_skip_bom(text);
    return strncmp(text, line, length) == 0 &&
           text[length + strspn(text + length, BLANKS "\r")] == '\n';
}

bool saved_endpoints_are_from_join(const char *text) {
    return has_first_line(text, ENDPOINTS_FIRST_LINE);
}

/* Returns the contents of the file (malloc'd). Returns NULL if the file cannot be read, or does not
 * start with `first_line`. */
static char *load(const char *path, const char *first_line) {
    struct buffer contents = BUFFER_NULL;
    int r = file_load(path, O_NONBLOCK, FILE_SIZE_MAX - 1, &contents);
    _cleanup_free_ char *text = (char *)contents.data;

    return r == 0 && has_first_line(text, first_line) ? TAKE(text) : NULL;
}

/* Finds the last line that sets `key`, and returns the newline before it, or NULL. The syntax is
 * that of raftkv.conf(5). The full parser for it cannot be used, because libraftkv lacks it. */
static const char *find_last(const char *text, const char *key) {
    const char *last = NULL;

    for (const char *line = text; line && (line = strchr(line, '\n')); line++) {
        const char *at = line + 1 + strspn(line + 1, BLANKS);

        if (!starts_with(at, key))
            continue;
        at += strlen(key);
        at += strspn(at, BLANKS);
        if (*at == '=' || *at == ':')
            last = line;
    }
    return last;
}

/* Returns a list of the valid addresses in the last line that sets `key`. `text` may be NULL. */
static char *list_in(const char *text, const char *key) {
    const char *line = find_last(text, key);
    _cleanup_free_ char *value = NULL;
    char *rest, *address, *list = NULL;

    if (!line)
        return NULL;
    value = xstrdup(strpbrk(line, "=:") + 1);
    /* Strip quotes and a trailing comment. No address contains these characters. */
    rest = value + strspn(value, BLANKS "\"'");
    rest[strcspn(rest, "\"'#;\r\n")] = '\0';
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

static char *load_inherited(void) {
    const char *path = environment_value(INHERITED_MEMBERS_VARIABLE);
    const char *endpoints = environment_value("RAFTKV_ENDPOINTS");
    _cleanup_free_ char *first_line = NULL;
    struct stat status;

    /* Accept only a regular file of this user. The path is in /proc, so after the parent has exited
     * it may lead to another process's pipe. */
    if (!path || !endpoints || stat(path, &status) < 0 || !S_ISREG(status.st_mode) ||
        status.st_uid != geteuid())
        return NULL;
    first_line = xasprintf("%s\n", endpoints);
    return load(path, first_line);
}

char *inherited_members_read(void) {
    _cleanup_free_ char *text = load_inherited();

    return list_in(text, SETTING);
}

struct cluster_ids inherited_replaced_read(void) {
    _cleanup_free_ char *text = load_inherited();

    return cluster_ids_find_replaced(text ?: "");
}

/* ---- following the members ---- */

/* Returns a copy in which the last line with this key, if there is one, is replaced. */
static char *replace_line(const char *text, const char *key, const char *replacement) {
    const char *line = find_last(text, key);

    if (!line)
        return xstrdup(text);
    return xasprintf("%.*s%s%s", (int)(line - text), text, replacement, strchrnul(line + 1, '\n'));
}

char *saved_endpoints_revise(const char *path, const char *members, bool changes_cluster) {
    _cleanup_free_ char *text = load(path, ENDPOINTS_FIRST_LINE);
    _cleanup_free_ char *saved = list_in(text, SETTING), *former = list_in(text, COMMENT);
    _cleanup_free_ char *list = NULL, *lines = NULL, *uncommented = NULL, *revised = NULL;
    _cleanup_free_ char *spread = endpoint_list_spread(former, members);
    char address[ADDRESS_MAX + 1];

    if (!endpoint_lists_overlap(saved, members) &&
        !(changes_cluster && endpoint_lists_overlap(saved, former)))
        return NULL;
    for (const char *rest = saved; address_list_next(&rest, address);)
        if (endpoint_list_has(members, address) || !endpoint_list_has(former, address))
            endpoint_list_add(&list, address);
    endpoint_list_merge(&list, spread);
    lines = xasprintf("\n" SAVED_MEMBERS_COMMENT "%s\n" SETTING "=%s", spread,
                      former && strcmp(saved, former) == 0 ? spread : list);
    uncommented = replace_line(text, COMMENT, "");
    revised = replace_line(uncommented, SETTING, lines);
    return strcmp(revised, text) != 0 ? TAKE(revised) : NULL;
}

char *saved_members_revise(const char *path, const char *members) {
    _cleanup_free_ char *saved = saved_members_read(path);
    _cleanup_free_ char *spread = endpoint_list_spread(saved, members);

    if (!spread || (saved ? strcmp(saved, spread) == 0 : path_exists(path)))
        return NULL;
    return xasprintf(MEMBERS_FIRST_LINE "Endpoints=%s\n", spread);
}
