#include "base/environment.h"

#include <stdlib.h>
#include <unistd.h>

#include "base/memory.h"

const char *environment_value(const char *name) {
    const char *value = getenv(name);

    return value && *value ? value : NULL;
}

char *absolute_path(const char *path) {
    _cleanup_free_ char *directory = path[0] && path[0] != '/' ? get_current_dir_name() : NULL;

    if (!directory)
        return xstrdup(path);
    return xasprintf("%s/%s", strcmp(directory, "/") == 0 ? "" : directory, path);
}
