/*
 * Translates the settings that identify the node and say how it finds its cluster.
 *
 * etcd reads the settings that start with "initial-" only while its data directory is empty, so on
 * an existing member they are often out of date. For such a member, they cause no error, and serve
 * as hints at most.
 */
#include <stdio.h>

#include "base/address.h"
#include "base/environment.h"
#include "etcd_command/translation.h"
#include "etcd_command/urls.h"

#define ADVERTISE "initial-advertise-peer-urls"
#define CLUSTER "initial-cluster"

struct entry {
    /* One extra byte, so that a name that is too long stays invalid. */
    char name[MEMBER_NAME_MAX + 2];
    struct url url;
};

/* The members of --initial-cluster. */
struct entries {
    struct entry items[MEMBERS_MAX];
    size_t count;
};

char *translate_data_dir(const struct settings *settings) {
    _cleanup_free_ char *preset = xasprintf("%s.etcd", settings_text(settings, "name"));
    char *path = absolute_path(
        settings_has(settings, "data-dir") ? settings_text(settings, "data-dir") : preset);

    for (size_t length = strlen(path); length > 1 && path[length - 1] == '/'; length--)
        path[length - 1] = 0;
    return path;
}

/* The node's data goes into a subdirectory, because --data-dir is often a mount point, or a home
 * directory with other files in it. */
char *translate_data_directory(const struct settings *settings) {
    _cleanup_free_ char *top = translate_data_dir(settings);

    return xasprintf("%s/raftkv", top);
}

/* ---- addresses ---- */

/* Replaces a wildcard host with localhost, because a connection to a wildcard reaches this
 * machine. */
static void replace_wildcard(struct url *url) {
    char host[ADDRESS_MAX + 1];
    unsigned port;

    if (address_is_wildcard(url->address) && address_split(url->address, host, &port) == 0)
        snprintf(url->address, sizeof url->address, "localhost:%u", port);
}

/* Whether two addresses may be names for the same node. etcd resolves host names to compare two
 * URLs. raftkv does not need to resolve them, because the initial members verify which node is at
 * an address. */
static bool may_be_alias(const char *a, const char *b) {
    char host_a[ADDRESS_MAX + 1], host_b[ADDRESS_MAX + 1];
    unsigned port_a, port_b;

    return address_split(a, host_a, &port_a) == 0 && address_split(b, host_b, &port_b) == 0 &&
           port_a == port_b && address_is_loopback(a) == address_is_loopback(b) &&
           !(host_is_numeric(host_a) && host_is_numeric(host_b));
}

/* ---- the list ---- */

static struct entry *find_entry(struct entries *entries, const char *name) {
    for (size_t i = 0; i < entries->count; i++)
        if (strcmp(entries->items[i].name, name) == 0)
            return &entries->items[i];
    return NULL;
}

static int add_entry(struct settings *settings, struct entries *entries, char *text,
                     struct failure *failure) {
    char *url = strchr(text, '=');
    struct entry entry = {0}, *same;
    int r;

    if (!url)
        return settings_refuse(settings, CLUSTER, failure,
                               "\"%.100s\" is invalid; expected NAME=URL.", text);
    *url++ = 0;
    r = url_parse(settings, CLUSTER, url, &entry.url, failure);
    if (r != 0)
        return r;
    replace_wildcard(&entry.url);
    memcpy(entry.name, text, strnlen(text, sizeof entry.name - 1));
    same = entry.name[0] ? find_entry(entries, entry.name) : NULL;
    if (same) {
        /* The member has several URLs. Keep the one that sorts first, so that all nodes choose the
         * same URL however their lists are ordered. */
        if (strcmp(entry.url.address, same->url.address) < 0)
            *same = entry;
        settings_remark(settings, CLUSTER, "a member has one peer URL; for %s, %s is used.",
                        same->name, same->url.address);
        return 0;
    }
    if (entries->count == MEMBERS_MAX)
        return settings_refuse(settings, CLUSTER, failure, "at most %d members are allowed.",
                               MEMBERS_MAX);
    entries->items[entries->count++] = entry;
    return 0;
}

/* Parses --initial-cluster into `entries`. They stay empty if the setting has its default, which
 * stands for this node alone. */
static int read_entries(struct settings *settings, struct entries *entries,
                        struct failure *failure) {
    _cleanup_free_ char *copy = xstrdup(settings_text(settings, CLUSTER));
    int r = 0;

    if (!settings_differs(settings, CLUSTER))
        return 0;
    for (char *rest = copy, *text; r == 0 && (text = list_next(&rest));)
        r = add_entry(settings, entries, text, failure);
    return r;
}

/* ---- this node's address ---- */

static bool matches_any(const struct urls *urls, const char *address) {
    for (size_t i = 0; i < urls->count; i++)
        if (strcmp(urls->items[i].address, address) == 0 ||
            may_be_alias(urls->items[i].address, address))
            return true;
    return false;
}

/* Chooses the peer URL that this node advertises. `own` is the node's entry in --initial-cluster,
 * or NULL. */
static int choose_address(struct settings *settings, const struct stored_member *stored,
                          const struct entry *own, struct url *ret, struct failure *failure) {
    bool is_given = settings_has(settings, ADVERTISE);
    struct urls urls = {0};
    int r = urls_add(&urls, settings, is_given ? ADVERTISE : "listen-peer-urls", failure);

    if (r != 0)
        return r;
    for (size_t i = 0; i < urls.count; i++)
        replace_wildcard(&urls.items[i]);
    *ret = *urls_choose(&urls);
    if (!is_given && stored && stored->peer_address[0])
        strcpy(ret->address, stored->peer_address);
    else if (own && (!is_given || matches_any(&urls, own->url.address)))
        *ret = own->url;
    if (is_given && urls.count > 1)
        settings_remark(settings, ADVERTISE, "a member has one peer URL; %s is used.",
                        ret->address);
    return 0;
}

/* Refuses a mix of http and https, because a node connects to all of its peers in the same way. */
static int check_schemes(const struct settings *settings, const struct url *own,
                         const struct entries *entries, struct failure *failure) {
    for (size_t i = 0; i < entries->count; i++)
        if (entries->items[i].url.is_https != own->is_https)
            return settings_refuse(settings, CLUSTER, failure,
                                   "%s%s differs from this node's %s%s. All peer URLs must have "
                                   "the same scheme.",
                                   url_scheme(&entries->items[i].url),
                                   entries->items[i].url.address, url_scheme(own), own->address);
    return 0;
}

/* Warns if the node listens for peers with another scheme than it advertises. As in etcd, that does
 * not prevent a start, because a member that is alone needs no peers. */
static void review_listened(struct settings *settings, const struct url *own) {
    struct urls listened = {0};

    if (urls_add(&listened, settings, "listen-peer-urls", NULL) == 0 &&
        (urls_count_https(&listened) > 0) != own->is_https)
        settings_remark(settings, "listen-peer-urls",
                        "the node advertises %s%s, with another scheme. Other members cannot "
                        "connect to it.",
                        url_scheme(own), own->address);
}

/* ---- forming and joining ---- */

static int set_initial_members(const struct settings *settings, const struct entries *entries,
                               struct translation *translation, struct failure *failure) {
    const char *name = translation->values[KEY_NAME];
    const char *address = translation->values[KEY_ADVERTISE_PEERS];
    char text[MEMBERS_MAX * sizeof(struct entry)] = "", *end = text;
    const struct initial_member *own;
    struct initial_cluster cluster;

    for (size_t i = 0; i < entries->count; i++) {
        const struct entry *entry = &entries->items[i];

        if (!member_name_valid(entry->name))
            return settings_refuse(settings, CLUSTER, failure,
                                   "the name \"%s\" is invalid; expected " MEMBER_NAME_RULE ".",
                                   entry->name);
        end = stpcpy(stpcpy(stpcpy(stpcpy(end, entry->name), "="), entry->url.address), " ");
    }
    if (entries->count == 0)
        snprintf(text, sizeof text, "%s=%s", name, address);
    if (initial_cluster_parse(text, &cluster) < 0)
        return settings_refuse(settings, CLUSTER, failure,
                               "expected at most %d members, with different addresses, and names "
                               "that differ in more than - . and _.",
                               INITIAL_MEMBERS_MAX);
    own = initial_cluster_find(&cluster, name);
    if (!own)
        return settings_refuse(settings, CLUSTER, failure, "this node, %s, is not listed.", name);
    if (strcmp(own->address, address) != 0)
        return settings_refuse(settings, CLUSTER, failure,
                               "%s is listed at %s, but --" ADVERTISE " has %s.", name,
                               own->address, address);
    initial_cluster_format(&cluster, text);
    translation_set(translation, KEY_INITIAL_CLUSTER, text);
    return 0;
}

/* Sets Join= to the addresses of the other members in `entries`. Returns false if there are
 * none. */
static bool set_join(const struct entries *entries, struct translation *translation) {
    char text[JOIN_ADDRESSES_MAX * (ADDRESS_MAX + 1)], *end = text;
    size_t count = 0;

    for (size_t i = 0; i < entries->count && count < JOIN_ADDRESSES_MAX; i++) {
        const struct entry *entry = &entries->items[i];

        if (strcmp(entry->name, translation->values[KEY_NAME]) != 0 &&
            strcmp(entry->url.address, translation->values[KEY_ADVERTISE_PEERS]) != 0)
            end = stpcpy(stpcpy(end, count++ > 0 ? " " : ""), entry->url.address);
    }
    if (count > 0)
        translation_set(translation, KEY_JOIN, text);
    return count > 0;
}

static bool is_new(const struct settings *settings) {
    return !settings_differs(settings, "initial-cluster-state");
}

static int find_cluster(struct settings *settings, const struct entries *entries,
                        struct translation *translation, struct failure *failure) {
    if (settings_number(settings, "force-new-cluster"))
        settings_ignore(settings, "force-new-cluster", "the node belongs to no cluster yet");
    if (is_new(settings))
        return set_initial_members(settings, entries, translation, failure);
    if (set_join(entries, translation))
        return 0;
    return settings_refuse(settings, "initial-cluster-state", failure,
                           "the node has no data, and --" CLUSTER " lists no member to join.");
}

static void stay_in_cluster(struct settings *settings, const struct entries *entries,
                            bool is_restored, struct translation *translation) {
    translation->recovers = settings_number(settings, "force-new-cluster");
    if (translation->recovers)
        settings_remark(settings, "force-new-cluster",
                        "this start removes all other members, and so does each start until the "
                        "setting is removed.");
    if (translation->recovers || is_restored)
        return;
    if (!is_new(settings) || set_initial_members(settings, entries, translation, NULL) != 0)
        set_join(entries, translation);
}

int translate_member(struct settings *settings, const struct stored_member *stored,
                     struct translation *translation, struct failure *failure) {
    const char *name = settings_text(settings, "name");
    _cleanup_free_ char *directory = translate_data_directory(settings);
    struct entries entries = {0};
    struct url own = {0};
    int r;

    translation_set(translation, KEY_NAME, name);
    r = read_entries(settings, &entries, failure);
    if (r != 0 && stored) {
        settings_ignore(settings, CLUSTER, "it is invalid, and the node is already a member");
        entries.count = 0;
        r = 0;
    }
    if (r == 0)
        r = translation_set_text(translation, KEY_DATA_DIRECTORY, directory, settings, "data-dir",
                                 failure);
    if (r == 0)
        r = translation_set_text(translation, KEY_INITIAL_CLUSTER_TOKEN,
                                 settings_text(settings, "initial-cluster-token"), settings,
                                 "initial-cluster-token", failure);
    if (r == 0)
        r = choose_address(settings, stored, find_entry(&entries, name), &own, failure);
    if (r != 0)
        return r;
    translation_set(translation, KEY_ADVERTISE_PEERS, own.address);
    if (settings_has(settings, "listen-peer-urls"))
        review_listened(settings, &own);
    if (stored) {
        stay_in_cluster(settings, &entries, stored->is_restored, translation);
        return 0;
    }
    r = check_schemes(settings, &own, &entries, failure);
    return r != 0 ? r : find_cluster(settings, &entries, translation, failure);
}
