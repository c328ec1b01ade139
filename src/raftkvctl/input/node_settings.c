#include "raftkvctl/input/node_settings.h"

#include <errno.h>
#include <syslog.h>
#include <unistd.h>

#include "base/memory.h"
#include "config/local_nodes.h"
#include "config/options.h"

struct printing {
    FILE *file;
    bool is_denied;
};

/* The message may quote the line. */
static void print_place(void *data, int priority, const char *path, unsigned line, const char *) {
    struct printing *printing = data;

    printing->is_denied |= access(path, R_OK) < 0 && errno == EACCES;
    fprintf(printing->file, "# %s:%u causes %s\n", path, line,
            priority == LOG_WARNING ? "a warning" : "an error");
}

static void print_node(struct printing *printing, const char *name) {
    _cleanup_free_ char *path = xasprintf(CONFIG_DIRECTORY "/%s.conf", name);
    _cleanup_free_ struct options *options = xmalloc(sizeof *options);
    char buffer[OPTION_VALUE_MAX];

    fprintf(printing->file, "# %s and its drop-ins\n", path);
    options_load_despite_errors(options, name, path, print_place, printing);
    for (const struct option_key *key = option_keys; key < option_keys + KEY_COUNT; key++)
        fprintf(printing->file, "%s=%s\n", key->name, option_value(options, key, buffer));
}

int node_settings_print(FILE *file) {
    _cleanup_free_ struct local_node *nodes = nullptr;
    const size_t count = local_nodes_list(&nodes);
    struct printing printing = {.file = file};

    for (size_t i = 0; i < count; i++)
        print_node(&printing, nodes[i].name);
    return printing.is_denied ? -EACCES : (int)count;
}
