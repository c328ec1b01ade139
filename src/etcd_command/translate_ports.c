/* The ports, and their TLS. As in etcd, the scheme of a URL decides whether it uses TLS. */
#include <stdcountof.h>

#include "base/address.h"
#include "base/environment.h"
#include "base/starts_with.h"
#include "etcd_command/translation.h"
#include "etcd_command/urls.h"

struct copied {
    const char *name; /* of the setting */
    int key;
};

/* The settings for clients, or those for peers. The lists end with a NULL name. */
struct side {
    const char *listen, *automatic, *authenticates;
    int automatic_key, demand_key;
    struct copied certificate, key, authority;
    struct copied checks[4]; /* further conditions on the other end's certificate */
    struct copied others[3];
};

static const struct side client_side = {
    .listen = "listen-client-urls",
    .automatic = "auto-tls",
    .authenticates = "client-cert-auth",
    .automatic_key = KEY_TLS_SELF_SIGNED_ETCD,
    .demand_key = KEY_TLS_CLIENT_CERTIFICATES,
    .certificate = {"cert-file", KEY_TLS_ETCD_CERTIFICATE},
    .key = {"key-file", KEY_TLS_ETCD_KEY},
    .authority = {"trusted-ca-file", KEY_TLS_ETCD_AUTHORITY},
    .checks = {{"client-crl-file", KEY_TLS_ETCD_REVOCATION_LIST},
               {"client-cert-allowed-cn", KEY_TLS_ALLOWED_CLIENT_NAMES},
               {"client-cert-allowed-hostname", KEY_TLS_ALLOWED_CLIENT_HOSTS}},
};

static const struct side peer_side = {
    .listen = "listen-peer-urls",
    .automatic = "peer-auto-tls",
    .authenticates = "peer-client-cert-auth",
    .automatic_key = KEY_TLS_SELF_SIGNED_PEERS,
    .demand_key = KEY_TLS_PEER_CERTIFICATES,
    .certificate = {"peer-cert-file", KEY_TLS_CERTIFICATE},
    .key = {"peer-key-file", KEY_TLS_KEY},
    .authority = {"peer-trusted-ca-file", KEY_TLS_AUTHORITY},
    .checks = {{"peer-crl-file", KEY_TLS_REVOCATION_LIST},
               {"peer-cert-allowed-cn", KEY_TLS_ALLOWED_PEER_NAMES},
               {"peer-cert-allowed-hostname", KEY_TLS_ALLOWED_PEER_HOSTS}},
    .others = {{"peer-client-cert-file", KEY_TLS_OUTGOING_CERTIFICATE},
               {"peer-client-key-file", KEY_TLS_OUTGOING_KEY}},
};

static int copy(const struct settings *settings, struct copied copied,
                struct translation *translation, struct failure *failure) {
    const char *text = settings_text(settings, copied.name);
    _cleanup_free_ char *value =
        option_keys[copied.key].type == OPTION_PATH ? absolute_path(text) : xstrdup(text);

    return translation_set_text(translation, copied.key, value, settings, copied.name, failure);
}

/* Returns the name of the setting that makes a certificate mandatory, or NULL. In etcd, naming a CA
 * file is enough for that. */
static const char *find_demand(const struct settings *settings, const struct side *side) {
    if (settings_number(settings, side->authenticates))
        return side->authenticates;
    return settings_has(settings, side->authority.name) ? side->authority.name : NULL;
}

static void ignore_all(struct settings *settings, const struct copied *list, const char *reason) {
    for (; list->name; list++)
        settings_ignore(settings, list->name, reason);
}

static void ignore_flag(struct settings *settings, const char *name, const char *reason) {
    if (settings_number(settings, name))
        settings_ignore(settings, name, reason);
}

/* Warns that the side's requirement for client certificates has no effect, if one is set. It is a
 * warning because the administrator may believe that the port is protected. */
static void ignore_demand(struct settings *settings, const struct side *side, const char *reason) {
    const char *demand = find_demand(settings, side);

    if (demand)
        settings_remark(settings, demand, "this restricts nobody, because %s.", reason);
    ignore_all(settings, side->checks, reason);
}

static void translate_plain(struct settings *settings, const struct side *side) {
    _cleanup_free_ char *reason = xasprintf("--%s has no https URL", side->listen);

    ignore_demand(settings, side, reason);
    settings_ignore(settings, side->certificate.name, reason);
    settings_ignore(settings, side->key.name, reason);
    ignore_flag(settings, side->automatic, reason);
    ignore_all(settings, side->others, reason);
}

static int check_secure(const struct settings *settings, const struct side *side,
                        struct failure *failure) {
    bool has_certificate = settings_has(settings, side->certificate.name);

    if (has_certificate != settings_has(settings, side->key.name))
        return settings_refuse(settings, has_certificate ? side->certificate.name : side->key.name,
                               failure, "--%s is missing.",
                               has_certificate ? side->key.name : side->certificate.name);
    if (!has_certificate && !settings_number(settings, side->automatic))
        return settings_refuse(settings, side->listen, failure,
                               "https needs --%s and --%s, or --%s.", side->certificate.name,
                               side->key.name, side->automatic);
    return 0;
}

static int copy_all(const struct settings *settings, const struct copied *list,
                    struct translation *translation, struct failure *failure) {
    int r = 0;

    for (; r == 0 && list->name; list++)
        r = copy(settings, *list, translation, failure);
    return r;
}

static int translate_secure(struct settings *settings, const struct side *side,
                            struct translation *translation, struct failure *failure) {
    const struct copied files[] = {side->certificate, side->key, side->authority, {0}};
    bool is_automatic = !settings_has(settings, side->certificate.name);
    int r = check_secure(settings, side, failure);

    if (r != 0)
        return r;
    if (is_automatic)
        translation_set(translation, side->automatic_key, "yes");
    else
        ignore_flag(settings, side->automatic, "a certificate is given");
    if (is_automatic && side == &peer_side) {
        static const char reason[] = "peers cannot verify generated certificates";

        ignore_demand(settings, side, reason);
        ignore_all(settings, side->others, reason);
        return 0;
    }
    if (find_demand(settings, side)) {
        translation_set(translation, side->demand_key, "require");
        r = copy_all(settings, side->checks, translation, failure);
    } else {
        ignore_all(settings, side->checks, "no certificates are required");
    }
    return r ?: copy_all(settings, files, translation, failure) ?: copy_all(settings, side->others, translation, failure);
}

static int translate_side(struct settings *settings, const struct side *side,
                          const struct urls *urls, bool has_tls, struct translation *translation,
                          struct failure *failure) {
    const char *demand = find_demand(settings, side);

    translation_set(translation, side->demand_key, "no");
    if (!has_tls) {
        translate_plain(settings, side);
        return 0;
    }
    for (size_t i = 0; demand && i < urls->count; i++)
        if (!urls->items[i].is_https)
            settings_remark(settings, demand,
                            "http://%s accepts connections without a certificate.",
                            urls->items[i].address);
    return translate_secure(settings, side, translation, failure);
}

/* ---- versions and cipher suites ---- */

static bool is_cipher_suite(const char *name) {
    static const char *const suites[] = {
        "TLS_AES_128_GCM_SHA256",
        "TLS_AES_256_GCM_SHA384",
        "TLS_CHACHA20_POLY1305_SHA256",
    };
    static const char *const exchanges[] = {"TLS_RSA_WITH_", "TLS_ECDHE_RSA_WITH_",
                                            "TLS_ECDHE_ECDSA_WITH_"};
    static const char *const ciphers[] = {
        "RC4_128_SHA",        "3DES_EDE_CBC_SHA",   "AES_128_CBC_SHA",
        "AES_256_CBC_SHA",    "AES_128_CBC_SHA256", "AES_128_GCM_SHA256",
        "AES_256_GCM_SHA384", "CHACHA20_POLY1305",  "CHACHA20_POLY1305_SHA256",
    };

    for (size_t i = 0; i < countof(suites); i++)
        if (strcmp(name, suites[i]) == 0)
            return true;
    for (size_t i = 0; i < countof(exchanges); i++)
        for (size_t k = 0; k < countof(ciphers); k++)
            if (starts_with(name, exchanges[i]) &&
                strcmp(name + strlen(exchanges[i]), ciphers[k]) == 0)
                return true;
    return false;
}

static int translate_protocol(const struct settings *settings, struct translation *translation,
                              struct failure *failure) {
    _cleanup_free_ char *suites = xstrdup(settings_text(settings, "cipher-suites"));
    bool only_new = settings_differs(settings, "tls-min-version");
    bool only_old = settings_differs(settings, "tls-max-version");

    if (only_new && only_old)
        return settings_refuse(settings, "tls-min-version", failure,
                               "the version is newer than --tls-max-version.");
    if (only_new && *suites)
        return settings_refuse(settings, "cipher-suites", failure,
                               "these apply to TLS 1.2, which --tls-min-version excludes.");
    for (char *rest = suites, *suite; (suite = list_next(&rest));)
        if (!is_cipher_suite(suite))
            return settings_refuse(settings, "cipher-suites", failure,
                                   "%.100s is not a known cipher suite.", suite);
    if (only_new)
        translation_set(translation, KEY_TLS_MIN_VERSION, "1.3");
    if (only_old)
        translation_set(translation, KEY_TLS_MAX_VERSION, "1.2");
    return copy(settings, (struct copied){"cipher-suites", KEY_TLS_CIPHER_SUITES}, translation,
                failure);
}

/* ---- addresses ---- */

static void set_listened(struct translation *translation, int key, const struct urls *urls) {
    if (urls->count > 0)
        translation->values[key] = urls_format(urls);
}

/*
 * Chooses the address that the node advertises for raftkv's own protocol. Several members of etcd
 * may advertise the same client URL, such as localhost or a load balancer, but in raftkv's protocol
 * each member needs a different address. So unless `advertised` is known to belong to this node
 * alone, the address uses the host of the peer URL.
 */
static void set_native_address(const char *advertised, const struct urls *listened,
                               struct translation *translation) {
    const char *peer = translation->values[KEY_ADVERTISE_PEERS];
    const char *own = urls_choose(listened)->address;
    bool is_one_machine = address_is_loopback(peer);
    _cleanup_free_ char *address = NULL;

    if (urls_find(listened, advertised) && (is_one_machine || !address_is_loopback(advertised)))
        return;
    if (is_one_machine && !address_is_wildcard(own))
        address = xstrdup(own);
    else
        address = xasprintf("%.*s%s", (int)(strrchr(peer, ':') - peer), peer,
                            strrchr(is_one_machine ? own : advertised, ':'));
    if (strcmp(address, advertised) != 0 && strcmp(address, peer) != 0 && address_valid(address))
        translation_set(translation, KEY_ADVERTISE_CLIENTS, address);
}

/* Translates --advertise-client-urls. Without that setting, raftkvd derives a URL from the
 * addresses that it listens on. */
static int translate_advertised(struct settings *settings, const struct urls *listened,
                                struct translation *translation, struct failure *failure) {
    const char *name = "advertise-client-urls";
    struct urls urls = {0};
    int r = urls_add(&urls, settings, name, failure);
    const struct url *url = urls_choose(&urls);

    if (r != 0)
        return r;
    if (url && address_is_wildcard(url->address)) {
        settings_ignore(settings, name, "clients cannot connect to a wildcard address");
        url = NULL;
    }
    set_native_address((url ?: urls_choose(listened))->address, listened, translation);
    if (!url)
        return 0;
    translation->values[KEY_ADVERTISE_ETCD] = xasprintf("%s%s", url_scheme(url), url->address);
    if (urls.count > 1)
        settings_remark(settings, name, "a member has one client URL; %s is used.", url->address);
    return 0;
}

int translate_ports(struct settings *settings, struct translation *translation,
                    struct failure *failure) {
    struct urls clients = {0}, peers = {0}, metrics = {0};
    int r = urls_add(&clients, settings, client_side.listen, failure);

    if (r == 0)
        r = urls_add(&clients, settings, "listen-client-http-urls", failure);
    if (r == 0)
        r = urls_add(&peers, settings, peer_side.listen, failure);
    if (r == 0)
        r = urls_add(&metrics, settings, "listen-metrics-urls", failure);
    if (r == 0)
        r = translate_advertised(settings, &clients, translation, failure);
    if (r == 0)
        r = translate_side(settings, &client_side, &clients,
                           urls_count_https(&clients) + urls_count_https(&metrics) > 0, translation,
                           failure);
    if (r == 0)
        r = translate_side(settings, &peer_side, &peers, urls_count_https(&peers) > 0, translation,
                           failure);
    if (r != 0)
        return r;
    set_listened(translation, KEY_LISTEN_ETCD, &clients);
    set_listened(translation, KEY_LISTEN_PEERS, &peers);
    set_listened(translation, KEY_LISTEN_METRICS, &metrics);
    translation_set(translation, KEY_TLS_CERTIFICATE_USERS,
                    settings_number(settings, client_side.authenticates) ? "yes" : "no");
    if (settings_number(settings, "peer-skip-client-san-verification"))
        translation_set(translation, KEY_TLS_CHECK_PEER_ADDRESS, "no");
    return translate_protocol(settings, translation, failure);
}
