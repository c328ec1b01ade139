/* Runs all parts of the translation, and sets the keys that always make a node behave like etcd. */
#include "etcd_command/translation.h"

static bool has_plain_url(const struct settings *settings, const char *name) {
    return strstr(settings_text(settings, name), "http://") != NULL;
}

/* Whether the unsupported setting `name` can safely be ignored, because etcd would serve the same
 * clients without it. */
static bool is_dispensable(const struct settings *settings, const char *name, bool is_member) {
    /* etcd checks the Host header only without TLS. */
    if (strcmp(name, "host-whitelist") == 0)
        return !has_plain_url(settings, "listen-client-urls") &&
               !has_plain_url(settings, "listen-client-http-urls");
    /* Turning the gateway off protects nothing, because a client that can send JSON can also send
     * gRPC. The exception is a port that serves only the gateway. */
    if (strcmp(name, "enable-grpc-gateway") == 0)
        return !settings_has(settings, "listen-client-http-urls");
    return is_member; /* discovery and the proxy matter only to a node without data */
}

/* Checks the settings that the user has given but raftkv does not implement. Each one is either
 * refused, or logged as having no effect. */
static int review(struct settings *settings, bool is_member, struct failure *failure) {
    for (const struct setting *s = setting_table; s < setting_table + setting_count; s++) {
        bool is_unsupported = s->treatment == REFUSED && settings_differs(settings, s->name);

        if (is_unsupported && !is_dispensable(settings, s->name, is_member))
            return settings_refuse(settings, s->name, failure, "not supported: %s.", s->note);
        if (is_unsupported || s->treatment == NO_EFFECT)
            settings_ignore(settings, s->name, s->note);
    }
    return 0;
}

int translate(struct settings *settings, const struct stored_member *stored,
              struct translation *translation, struct failure *failure) {
    int r = review(settings, stored != NULL, failure);

    translation_set(translation, KEY_CLIENTS_ON_ETCD_PORT, "yes");
    translation_set(translation, KEY_ALLOW_JOIN, "no"); /* nodes join only after MemberAdd */
    translation_set(translation, KEY_PLAIN_PASSWORDS, "yes");
    translation_set(translation, KEY_ETCD_ACCESS_RULES, "yes");
    translation_set(translation, KEY_ETCD_LIFECYCLE, "yes");
    /* Never use Repair=empty, because the programs that manage etcd wipe a member in order to add
     * it again. */
    translation_set(translation, KEY_REPAIR,
                    settings_number(settings, "raftkv-repair") ? "yes" : "no");
    translation_set(translation, KEY_ETCD_SNAPSHOT_FORMAT,
                    settings_text(settings, "raftkv-snapshot-format"));
    translation_set(translation, KEY_TLS_ETCD_RULES, "yes");
    if (r == 0)
        r = translate_member(settings, stored, translation, failure);
    if (r == 0)
        r = translate_ports(settings, translation, failure);
    if (r == 0)
        r = translate_limits(settings, translation, failure);
    return r;
}
