#include "config/local_nodes.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/address.h"
#include "base/check.h"
#include "base/cleanup.h"
#include "base/environment.h"
#include "base/file.h"
#include "base/memory.h"
#include "base/starts_with.h"
#include "base/store_text.h"
#include "config/options.h"
#include "config/parser.h"
#include "tls/tls.h"

enum { IDENTITY_SIZE_MAX = 4096 };

static void note_node_key(void *data, const struct option_key *key, const struct options *,
                          const char *file, unsigned) {
    bool *has_node_key = data;

    *has_node_key |=
        file && strcmp(key->section, "Node") == 0 && !starts_with(file, CONFIG_COMMON_DIRECTORY);
}

bool local_node_is_named_client(void) {
    _cleanup_free_ struct options *options = xmalloc(sizeof *options);
    bool has_node_key = false;

    return options_load_from(options, "client", CONFIG_DIRECTORY "/" CONFIG_CLIENT_FILE,
                             config_ignore_report, &has_node_key, note_node_key) == 0 &&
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
    _cleanup_free_ char *rehearsal =
        xasprintf(CONFIG_DIRECTORY "/%s/" LOCAL_REHEARSAL_DIRECTORY, name);

    snprintf(ret->name, sizeof ret->name, "%s", name);
    ret->is_rehearsal = access(rehearsal, F_OK) == 0;
    options_load_despite_errors(options, name, file, config_keep_first_error, &ret->error);
    memcpy(ret->listen_clients, options->listen_clients, sizeof ret->listen_clients);
    memcpy(ret->advertise_clients, options->advertise_clients, sizeof ret->advertise_clients);
    memcpy(ret->data_directory, options->data_directory, sizeof ret->data_directory);
    ret->has_tls = has_tls(options);
    ret->allows_plain = options->allow_plain;
    ret->requires_certificate = options->client_certificates == TLS_REQUIRES_CERTIFICATE;
}

static int load_identity(const struct local_node *node, struct buffer *text) {
    _cleanup_free_ char *path = xasprintf("%s/" DIRECTORY_IDENTITY, node->data_directory);

    return file_load(path, O_NONBLOCK, IDENTITY_SIZE_MAX, text);
}

/* Whether the node has a certificate or data. Data with another node's name does not count, because
 * a copied configuration file may name the original's directory. */
static bool is_in_use(const struct local_node *node) {
    _cleanup_free_ char *certificate = xasprintf(CONFIG_DIRECTORY "/%s/tls.crt", node->name);
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    char owner[MEMBER_NAME_MAX + 1];

    if (access(certificate, F_OK) == 0)
        return true;
    if (load_identity(node, &text) != 0)
        return access(node->data_directory, F_OK) == 0;
    return store_text_get((const char *)text.data, "name", owner, sizeof owner) != 0 ||
           strcmp(owner, node->name) == 0;
}

bool local_node_has_port_of(const struct local_node *node, const char *addresses) {
    char own[ADDRESS_MAX + 1], other[ADDRESS_MAX + 1];

    while (address_list_next(&addresses, other))
        for (const char *rest = node->listen_clients; address_list_next(&rest, own);)
            if (strcmp(strrchr(own, ':'), strrchr(other, ':')) == 0)
                return true;
    return false;
}

static bool is_stray(const struct local_node *node, const struct local_node *nodes, size_t count) {
    bool sets_no_address =
        strcmp(node->listen_clients, option_keys[KEY_LISTEN_CLIENTS].preset) == 0;

    if (is_in_use(node))
        return false;
    for (size_t i = 0; i < count; i++) {
        if (nodes[i].is_rehearsal || !is_in_use(&nodes[i]))
            continue;
        if (sets_no_address || local_node_has_port_of(&nodes[i], node->listen_clients))
            return true;
    }
    return false;
}

/* Removes the nodes for which is_stray() is true from the array, and returns the new count. */
static size_t drop_strays(struct local_node *nodes, size_t count) {
    for (size_t i = count; count > 1 && i-- > 0;)
        if (is_stray(&nodes[i], nodes, count))
            memmove(&nodes[i], &nodes[i + 1], (--count - i) * sizeof *nodes);
    return count;
}

static bool is_of_node(const struct dirent *file, const char *name) {
    if (file->d_type == DT_FIFO) /* opening it would block */
        return false;
    if (strcmp(file->d_name, CONFIG_CLIENT_FILE) == 0)
        return local_node_is_named_client();
    return member_name_valid(name);
}

size_t local_nodes_list_all(struct local_node **ret) {
    struct dirent **entries = NULL;
    int files = config_list_files(CONFIG_DIRECTORY, &entries);
    struct local_node *nodes = files > 0 ? xcalloc((size_t)files, sizeof *nodes) : NULL;
    size_t count = 0;

    for (int i = 0; i < files; i++) {
        const char *file = entries[i]->d_name;
        _cleanup_free_ char *name = xasprintf("%.*s", (int)(strlen(file) - strlen(".conf")), file);

        if (is_of_node(entries[i], name))
            read_node(name, &nodes[count++]);
        free(entries[i]);
    }
    free(entries);
    *ret = nodes;
    return count;
}

size_t local_nodes_list(struct local_node **ret) {
    size_t count = local_nodes_list_all(ret);

    return drop_strays(*ret, count);
}

size_t local_nodes_list_with(const char *without_file, struct local_node **ret) {
    size_t count = local_nodes_list_all(ret);
    struct local_node *added;

    *ret = xrealloc(*ret, (count + 1) * sizeof **ret);
    added = memset(&(*ret)[count], 0, sizeof *added);
    failure_set(&added->error, ERROR_NOT_FOUND, CONFIG_DIRECTORY "/%s.conf does not exist",
                without_file);
    read_node(without_file, added);
    return drop_strays(*ret, count + 1);
}

bool local_node_is_removed(const struct local_node *node) {
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    char word[32];

    return load_identity(node, &text) == 0 &&
           store_text_get((const char *)text.data, "removed", word, sizeof word) == 0;
}

uint64_t local_node_cluster_id(const struct local_node *node) {
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    uint64_t cluster_id = 0;

    if (load_identity(node, &text) == 0)
        (void)store_text_get_cluster_id((const char *)text.data, &cluster_id);
    return cluster_id;
}

/* Whether NAME.conf is missing although the default data directory for `name` holds a member's
 * data. A renamed data directory does not count, because its identity file has another name in it.
 * Returns true if the caller may not read the identity file, and so cannot tell. */
static bool is_member_without_file(const char *name) {
    _cleanup_free_ char *file = xasprintf(CONFIG_DIRECTORY "/%s.conf", name);
    _cleanup_free_ char *path = xasprintf(CONFIG_DATA_DIRECTORY "/%s/" DIRECTORY_IDENTITY, name);
    _cleanup_close_ int fd = -1;
    char identity[IDENTITY_SIZE_MAX] = "", owner[MEMBER_NAME_MAX + 1];
    uint64_t cluster_id;

    if (!member_name_valid(name) || access(file, F_OK) == 0)
        return false;
    fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return errno == EACCES;
    return read(fd, identity, sizeof identity - 1) > 0 &&
           store_text_get(identity, "name", owner, sizeof owner) == 0 && strcmp(owner, name) == 0 &&
           store_text_get_cluster_id(identity, &cluster_id) == 0 && cluster_id != 0;
}

char *local_node_without_file(void) {
    _cleanup_closedir_ DIR *directory = opendir(CONFIG_DATA_DIRECTORY);
    const struct dirent *entry;

    while (directory && (entry = readdir(directory)))
        if (is_member_without_file(entry->d_name))
            return xstrdup(entry->d_name);
    return NULL;
}

/* With TLS, prefers the advertised address, because the certificate may be valid for no other. */
char *local_node_endpoint(const struct local_node *node) {
    const char *list = node->listen_clients;
    char first[ADDRESS_MAX + 1], host[ADDRESS_MAX + 1];
    unsigned port;

    if (node->has_tls && node->advertise_clients[0])
        return xstrdup(node->advertise_clients);
    check(address_list_next(&list, first));
    check(address_split(first, host, &port) == 0);
    return address_is_wildcard(first) ? xasprintf("localhost:%u", port) : xstrdup(first);
}

char *local_nodes_sole_endpoint(void) {
    _cleanup_free_ struct local_node *nodes = NULL;
    _cleanup_free_ char *directory = user_state_directory(), *other = local_node_without_file();
    _cleanup_free_ char *note = directory ? xasprintf("%s/" LOCAL_NOTE_FILE, directory) : NULL;

    if (other || (note && access(note, F_OK) == 0) || local_nodes_list(&nodes) != 1)
        return NULL;
    return nodes->is_rehearsal ? NULL : local_node_endpoint(nodes);
}
