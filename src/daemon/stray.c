#include "daemon/stray.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "base/store_text.h"
#include "config/local_nodes.h"
#include "config/parser.h"
#include "daemon/source_record.h"
#include "store/fs/sync.h"

#define DEFAULT_ADDRESS (option_keys[KEY_LISTEN_CLIENTS].preset)

/* Whether the directory may hold a member's data. A damaged or unreadable identity counts as a
 * member's. */
static bool may_be_member(const char *directory) {
    _cleanup_free_ char *identity = NULL;
    uint64_t cluster_id;
    int r = store_read_file(directory, DIRECTORY_IDENTITY, &identity);

    if (r < 0)
        return r != -ENOENT;
    return store_text_get_cluster_id(identity, &cluster_id) < 0 || cluster_id != 0;
}

/* Returns the name (malloc'd) of a node that is configured on this machine, or NULL. A node is
 * skipped if it is in no cluster and does not use the default client port. Such a node may have
 * been set up before the machine's first node is started. */
static char *find_configured(void) {
    _cleanup_free_ struct local_node *nodes = NULL;
    size_t count = local_nodes_list(&nodes);

    for (size_t i = 0; i < count; i++)
        if (nodes[i].error.code != ERROR_OK || local_node_has_port_of(&nodes[i], DEFAULT_ADDRESS) ||
            may_be_member(nodes[i].data_directory))
            return xstrdup(nodes[i].name);
    return NULL;
}

static bool runs_without_file(const char *name) {
    _cleanup_free_ char *directory = xasprintf(CONFIG_DATA_DIRECTORY "/%s", name);
    _cleanup_free_ char *path = xasprintf("%s/lock", directory);
    _cleanup_close_ int lock = -1;

    if (!source_record_is_of_defaults(directory))
        return false;
    lock = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    return lock >= 0 && flock(lock, LOCK_SH | LOCK_NB) < 0 && errno == EWOULDBLOCK;
}

static char *find_waiting(const char *own_name) {
    _cleanup_closedir_ DIR *directory = opendir(CONFIG_DATA_DIRECTORY);
    const struct dirent *entry;

    while (directory && (entry = readdir(directory)))
        if (strcmp(entry->d_name, own_name) != 0 && runs_without_file(entry->d_name))
            return xstrdup(entry->d_name);
    return NULL;
}

/* Whether the node has a configuration of its own. Drop-ins and --set count only if they change
 * the client address, because they may have been written for the same mistyped name. */
static bool is_configured(const struct options *options) {
    if (options->source == SOURCE_FILE)
        return true;
    if (options->source == SOURCE_DROP_INS || options->overrides)
        return strcmp(options->listen_clients, DEFAULT_ADDRESS) != 0;
    return false;
}

int stray_check(const struct options *options, const char *file, struct failure *failure) {
    _cleanup_free_ char *other = NULL;

    if (is_configured(options) || may_be_member(options->data_directory))
        return 0;
    other = find_configured() ?: local_node_without_file() ?: find_waiting(options->name);
    if (!other)
        return 0;
    return failure_set(failure, ERROR_CONFIGURATION_CONFLICT,
                       "This machine has the node %s, but none named %s. To add a second node, "
                       "create %.200s first.",
                       other, options->name, file);
}
