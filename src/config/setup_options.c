#include "config/setup_options.h"

#include <stdcountof.h>
#include <stdio.h>

#include "base/address.h"
#include "base/memory.h"
#include "base/starts_with.h"
#include "config/options.h"
#include "config/parser.h"
#include "tls/tls.h"

static void note_conflict(void *data, const struct option_key *key, const struct options *,
                          const char *file, unsigned line) {
    static const int keys[] = {
        KEY_LISTEN_CLIENTS, KEY_LISTEN_PEERS,  KEY_ADVERTISE_CLIENTS,     KEY_ADVERTISE_PEERS,
        KEY_BOOTSTRAP,      KEY_JOIN,          KEY_INITIAL_CLUSTER,       KEY_TLS_CERTIFICATE,
        KEY_TLS_KEY,        KEY_TLS_AUTHORITY, KEY_TLS_SIGNING_DIRECTORY,
    };

    for (size_t i = 0; file && i < countof(keys); i++)
        if (key == &option_keys[keys[i]])
            failure_set(data, ERROR_ALREADY_EXISTS,
                        "%s:%u sets %s=, which this command has to choose. Remove that line.", file,
                        line, key->name);
}

/* Finds the address at which this machine reaches the node. Prefers the loopback interface, because
 * on a cloned machine the advertised address leads to the original. */
static void find_endpoint(const struct options *options, char ret[static ADDRESS_MAX + 1]) {
    char address[ADDRESS_MAX + 1];

    for (const char *rest = options->listen_clients; address_list_next(&rest, address);)
        if (starts_with(address, "127.0.0.1:") || address_is_wildcard(address)) {
            snprintf(ret, ADDRESS_MAX + 1, "127.0.0.1%s", strrchr(address, ':'));
            return;
        }
    strcpy(ret, options->advertise_clients);
}

int setup_options_load(struct setup_options *ret, const char *name, const char *file, bool is_new,
                       struct failure *failure) {
    _cleanup_free_ struct options *options = xmalloc(sizeof *options);
    int r;

    *failure = (struct failure){0};
    r = options_load_from(options, name, file, config_keep_first_error, failure,
                          is_new ? note_conflict : NULL);
    if (r != 0 || failure->code != ERROR_OK)
        return r != 0 ? r : (int)failure->code;
    strcpy(ret->data_directory, options->data_directory);
    strcpy(ret->peer_address, options->advertise_peers);
    strcpy(ret->client_address, options->advertise_clients);
    strcpy(ret->listeners[NODE_PORT_CLIENTS], options->listen_clients);
    strcpy(ret->listeners[NODE_PORT_PEERS], options->listen_peers);
    strcpy(ret->listeners[NODE_PORT_ETCD], options->listen_etcd);
    strcpy(ret->listeners[NODE_PORT_METRICS], options->listen_metrics);
    find_endpoint(options, ret->endpoint);
    ret->lifetime_ms = options->certificate_lifetime;
    ret->renews_certificate = options->signing_directory[0];
    ret->admits_strangers = options->allow_plain ||
                            options->client_certificates != TLS_REQUIRES_CERTIFICATE ||
                            strstr(options->listen_etcd, "http://");
    return 0;
}

int setup_options_check_lifetime(uint64_t lifetime_ms, struct failure *failure) {
    const struct option_key *key = &option_keys[KEY_TLS_CERTIFICATE_LIFETIME];
    char allowed[CONFIG_ALLOWED_SIZE];

    if (lifetime_ms >= key->minimum && lifetime_ms <= key->maximum)
        return 0;
    return failure_set(failure, ERROR_INVALID_ARGUMENT, "--lifetime must be %s.",
                       option_allowed(key, allowed, sizeof allowed));
}
