#include "etcd_command/urls.h"

#include <stdio.h>

#include "base/address.h"
#include "base/starts_with.h"

const char *url_scheme(const struct url *url) {
    return url->is_https ? "https://" : "http://";
}

int url_parse(const struct settings *settings, const char *name, const char *text, struct url *ret,
              struct failure *failure) {
    struct url url = {.is_https = starts_with(text, "https://")};
    const char *scheme = url_scheme(&url);

    if (starts_with(text, "unix"))
        return settings_refuse(settings, name, failure,
                               "%.100s is not supported: raftkv does not use Unix sockets.", text);
    if (!starts_with(text, scheme) || strlen(text) > ADDRESS_MAX ||
        !address_valid(text + strlen(scheme)))
        return settings_refuse(settings, name, failure,
                               "\"%.100s\" is invalid; expected http://HOST:PORT or "
                               "https://HOST:PORT.",
                               text);
    snprintf(url.address, sizeof url.address, "%s", text + strlen(scheme));
    *ret = url;
    return 0;
}

const struct url *urls_find(const struct urls *urls, const char *address) {
    for (size_t i = 0; i < urls->count; i++)
        if (strcmp(urls->items[i].address, address) == 0)
            return &urls->items[i];
    return NULL;
}

static bool has_url(const struct urls *urls, const struct url *url) {
    for (size_t i = 0; i < urls->count; i++)
        if (strcmp(urls->items[i].address, url->address) == 0 &&
            urls->items[i].is_https == url->is_https)
            return true;
    return false;
}

int urls_add(struct urls *urls, const struct settings *settings, const char *name,
             struct failure *failure) {
    _cleanup_free_ char *copy = xstrdup(settings_text(settings, name));

    for (char *rest = copy, *text; (text = list_next(&rest));) {
        struct url url = {0};
        int r = url_parse(settings, name, text, &url, failure);

        if (r != 0)
            return r;
        if (has_url(urls, &url))
            continue;
        if (urls_find(urls, url.address) && !strstr(name, "client") && strstr(name, "listen"))
            return settings_refuse(settings, name, failure,
                                   "%s has both http and https; use two ports.", url.address);
        if (urls->count == LISTEN_ADDRESSES_MAX)
            return settings_refuse(settings, name, failure, "at most %d URLs are allowed.",
                                   LISTEN_ADDRESSES_MAX);
        urls->items[urls->count++] = url;
    }
    if (urls->count == 0 && *settings_text(settings, name))
        return settings_refuse(settings, name, failure, "expected at least one URL.");
    return 0;
}

size_t urls_count_https(const struct urls *urls) {
    size_t count = 0;

    for (size_t i = 0; i < urls->count; i++)
        count += urls->items[i].is_https;
    return count;
}

char *urls_format(const struct urls *urls) {
    char text[LISTEN_ADDRESSES_MAX * (ADDRESS_MAX + 1)] = "", *end = text;

    for (size_t i = 0; i < urls->count; i++) {
        end = stpcpy(stpcpy(end, i > 0 ? " " : ""), url_scheme(&urls->items[i]));
        end = stpcpy(end, urls->items[i].address);
    }
    return xstrdup(text);
}

const struct url *urls_choose(const struct urls *urls) {
    for (size_t i = 0; i < urls->count; i++)
        if (!address_is_loopback(urls->items[i].address) &&
            !address_is_wildcard(urls->items[i].address))
            return &urls->items[i];
    return urls->count > 0 ? &urls->items[0] : NULL;
}
