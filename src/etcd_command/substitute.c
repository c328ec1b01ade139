#include "etcd_command/substitute.h"

#include <ctype.h>
#include <netinet/in.h>
#include <stdcountof.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/address.h"
#include "base/crc32c.h"
#include "base/starts_with.h"
#include "etcd_command/translation.h"

/* Returns a copy of a list setting (malloc'd) with each entry passed through rewrite(). That
 * callback returns the new entry (malloc'd), or NULL to drop it. */
static char *rewrite_list(const struct settings *settings, const char *name,
                          char *(*rewrite)(char *entry, void *data), void *data) {
    _cleanup_free_ char *copy = xstrdup(settings_text(settings, name));
    struct buffer list = BUFFER_NULL;

    for (char *rest = copy, *entry; (entry = list_next(&rest));) {
        _cleanup_free_ char *rewritten = rewrite(entry, data);

        if (rewritten && list.size > 0)
            buffer_append(&list, ",", 1);
        if (rewritten)
            buffer_append_text(&list, rewritten);
    }
    return buffer_finish_text(&list);
}

/* ---- names ---- */

/* Turns any text into a valid name (malloc'd). A checksum is appended, so that different texts get
 * different names. */
static char *make_name(const char *text) {
    enum { KEPT = MEMBER_NAME_MAX - (sizeof "-01234567" - 1) };
    char *name = xasprintf("%.*s-%08x", KEPT, text, (unsigned)crc32c(0, text, strlen(text)));

    for (char *c = name; *c; c++)
        if (!isalnum((unsigned char)*c) && (*c != '-' || c == name))
            *c = '_';
    return name;
}

static char *rename_member(char *entry, void *is_changed) {
    char *equals = strchr(entry, '=');
    _cleanup_free_ char *name = xasprintf("%.*s", equals ? (int)(equals - entry) : 0, entry);
    _cleanup_free_ char *other = make_name(name);

    if (!name[0] || member_name_valid(name))
        return xstrdup(entry);
    *(bool *)is_changed = true;
    return xasprintf("%s%s", other, equals);
}

void substitute_names(struct settings *settings) {
    const char *name = settings_text(settings, "name");
    const char *token = settings_text(settings, "initial-cluster-token");
    bool is_changed = false;
    _cleanup_free_ char *members =
        rewrite_list(settings, "initial-cluster", rename_member, &is_changed);

    if (is_changed)
        settings_replace(settings, "initial-cluster", members);
    if (!member_name_valid(name)) {
        _cleanup_free_ char *directory = translate_data_dir(settings), *other = make_name(name);

        settings_remark(settings, "name", "the member is named %s, because a name must be %s.",
                        other, MEMBER_NAME_RULE);
        settings_replace(settings, "data-dir", directory);
        settings_replace(settings, "name", other);
    }
    if (strlen(token) >= OPTION_TEXT_SIZE || !translation_can_quote(token)) {
        _cleanup_free_ char *other = make_name(token);

        settings_replace(settings, "initial-cluster-token", other);
    }
}

/* ---- URLs ---- */

/* Returns a free TCP port, or 0. Its socket stays open, so that no other process is given the port.
 * The socket never listens, so the node can still bind the port. */
static unsigned reserve_port(void) {
    union {
        struct sockaddr any;
        struct sockaddr_in ipv4;
    } address = {.ipv4.sin_family = AF_INET};
    socklen_t size = sizeof address;
    int fd = socket(AF_INET, SOCK_STREAM, 0);

    if (fd < 0)
        return 0;
    if (bind(fd, &address.any, size) == 0 && getsockname(fd, &address.any, &size) == 0 &&
        setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) == 0)
        return ntohs(address.ipv4.sin_port);
    close(fd);
    return 0;
}

struct url_rewrite {
    bool listens;
    unsigned first_port; /* the first listening port; replaces port 0 in the advertised URLs */
    bool has_new_port, has_unix;
};

/* Replaces port 0 in a URL, and drops a Unix socket. `entry` may also be a NAME=URL from
 * --initial-cluster. */
static char *rewrite_url(char *entry, void *data) {
    struct url_rewrite *rewrite = data;
    char *scheme = strchr(entry, '=') ? strchr(entry, '=') + 1 : entry, host[ADDRESS_MAX + 1];
    unsigned port;

    for (char *c = scheme; isalpha((unsigned char)*c); c++)
        *c = (char)tolower((unsigned char)*c);
    if (starts_with(entry, "unix") && scheme == entry) {
        rewrite->has_unix = true;
        return NULL;
    }
    if (address_split(address_without_scheme(scheme, NULL), host, &port) < 0)
        return xstrdup(entry);
    if (port == 0) {
        port = rewrite->listens ? reserve_port() : rewrite->first_port;
        rewrite->has_new_port = true;
    }
    if (rewrite->listens && rewrite->first_port == 0)
        rewrite->first_port = port;
    return xasprintf("%.*s:%u", (int)(strrchr(entry, ':') - entry), entry, port);
}

void substitute_urls(struct settings *settings) {
    static const struct {
        const char *name;
        bool listens, is_needed;
    } lists[] = {
        {"listen-client-urls", true, true},   {"advertise-client-urls", false, false},
        {"listen-peer-urls", true, true},     {"initial-advertise-peer-urls", false, true},
        {"initial-cluster", false, true},     {"listen-client-http-urls", true, false},
        {"listen-metrics-urls", true, false},
    };
    unsigned first_port = 0;

    for (size_t i = 0; i < countof(lists); i++) {
        const char *name = lists[i].name;
        struct url_rewrite rewrite = {.listens = lists[i].listens,
                                      .first_port = lists[i].listens ? 0 : first_port};
        _cleanup_free_ char *urls = rewrite_list(settings, name, rewrite_url, &rewrite);

        first_port = rewrite.first_port;
        if (!settings_has(settings, name) || (!urls[0] && lists[i].is_needed))
            continue;
        if (rewrite.has_unix)
            settings_remark(settings, name, "raftkv does not use Unix sockets.");
        if (rewrite.has_new_port && rewrite.listens)
            settings_remark(settings, name, "the node listens on %s.", urls);
        settings_replace(settings, name, urls);
    }
}
