/* The URLs in etcd's settings. */
#pragma once

#include "base/limits.h"
#include "etcd_command/settings.h"

struct url {
    bool is_https;
    char address[ADDRESS_MAX + 1]; /* HOST:PORT */
};

struct urls {
    struct url items[LISTEN_ADDRESSES_MAX];
    size_t count;
};

/* Parses one URL from the value of the setting `name`. */
[[nodiscard]] int url_parse(const struct settings *settings, const char *name, const char *text,
                            struct url *ret, struct failure *failure);
/* Appends the URLs of the setting `name` to `urls`, skipping those that are already there. */
[[nodiscard]] int urls_add(struct urls *urls, const struct settings *settings, const char *name,
                           struct failure *failure);
size_t urls_count_https(const struct urls *urls);
/* Returns the URLs separated by spaces, in a malloc'd string. */
char *urls_format(const struct urls *urls);
const char *url_scheme(const struct url *url);
/* Returns the first URL that other machines can connect to. If there is no such URL, returns the
 * first of the list, or NULL if the list is empty. */
const struct url *urls_choose(const struct urls *urls);
/* Returns the URL with this HOST:PORT, or NULL if there is none. */
const struct url *urls_find(const struct urls *urls, const char *address);
