#include "config/local_nodes.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/address.h"
#include "base/memory.h"
#include "config/options.h"
#include "config/parser.h"
#include "tls/tls.h"

/* A node reports its own errors. */
static void ignore_report(void *data, int priority, const char *file, unsigned line,
                          const char *message) {
    (void)data, (void)priority, (void)file, (void)line, (void)message;
}

static void note_node_key(void *data, const struct option_key *key, const struct options *options,
                          const char *file, unsigned line) {
    bool *has_node_key = data;

    (void)options, (void)line;
    *has_node_key |= file && strcmp(key->section, "Node") == 0;
}

bool local_node_is_named_client(void) {
    _cleanup_free_ struct options *options = xmalloc(sizeof *options);
    bool has_node_key = false;

    return options_load_from(options, "client", CONFIG_DIRECTORY "/" CONFIG_CLIENT_FILE,
                             ignore_report, &has_node_key, note_node_key) == 0 &&
           has_node_key;
}

static bool has_tls(const struct options *options) {
    _cleanup_free_ char *certificate = xasprintf(CONFIG_DIRECTORY "/%s/tls.crt", options->name);

    return options->tls_required || options->tls_certificate[0] || access(certificate, F_OK) == 0 ||
           errno == EACCES;
}

static void read_node(const char *name, struct local_node *ret) {
    _cleanup_free_ char *file = xasprintf(CONFIG_DIRECTORY "/%s.conf", name);
    _cleanup_free_ struct options *options = xmalloc(sizeof *options);

    snprintf(ret->name, sizeof ret->name, "%s", name);
    if (options_load(options, name, file, ignore_report, NULL) != 0)
        return;
    ret->is_readable = true;
    memcpy(ret->listen_clients, options->listen_clients, sizeof ret->listen_clients);
    memcpy(ret->advertise_clients, options->advertise_clients, sizeof ret->advertise_clients);
    ret->has_tls = has_tls(options);
    ret->allows_plain = options->allow_plain;
    ret->requires_certificate = options->client_certificates == TLS_REQUIRES_CERTIFICATE;
}

size_t local_nodes_list(struct local_node **ret) {
    struct dirent **entries = NULL;
    int files = config_list_files(CONFIG_DIRECTORY, &entries);
    struct local_node *nodes = files > 0 ? xcalloc((size_t)files, sizeof *nodes) : NULL;
    size_t count = 0;

    for (int i = 0; i < files; i++) {
        const char *file = entries[i]->d_name;
        _cleanup_free_ char *name = xasprintf("%.*s", (int)(strlen(file) - strlen(".conf")), file);

        if (member_name_valid(name) &&
            (strcmp(file, CONFIG_CLIENT_FILE) != 0 || local_node_is_named_client()))
            read_node(name, &nodes[count++]);
        free(entries[i]);
    }
    free(entries);
    *ret = nodes;
    return count;
}
