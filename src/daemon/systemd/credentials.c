#include "daemon/systemd/credentials.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/journal.h"
#include "base/starts_with.h"

static bool is_hidden(const char *path) {
    return getenv("MAINPID") && starts_with(path, "/run/credentials/") && access(path, R_OK) < 0 &&
           errno == EACCES;
}

bool credentials_prevent_check(const char *file) {
    if (!is_hidden(file))
        return false;
    journal(LOG_WARNING, "The settings were not checked, because only the node can read %s.", file);
    return true;
}

const char *credentials_reach(struct arena *paths, const char *path) {
    const char *node = getenv("MAINPID");
    size_t size;
    char *reached;

    if (!node || !path || !is_hidden(path))
        return path;
    size = sizeof "/proc//root" + strlen(node) + strlen(path);
    reached = arena_take(paths, size);
    snprintf(reached, size, "/proc/%s/root%s", node, path);
    return reached;
}
