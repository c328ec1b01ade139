#include "base/environment.h"

#include <pwd.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/memory.h"

const char *environment_find(char *const *environment, const char *name) {
    size_t length = strlen(name);

    if (!environment)
        return getenv(name);
    for (; *environment; environment++)
        if (strncmp(*environment, name, length) == 0 && (*environment)[length] == '=')
            return *environment + length + 1;
    return NULL;
}

const char *environment_value_in(char *const *environment, const char *name) {
    const char *value = environment_find(environment, name);

    return value && *value ? value : NULL;
}

const char *environment_value(const char *name) {
    return environment_value_in(OWN_ENVIRONMENT, name);
}

char *home_directory(char *const *environment) {
    enum { ENTRY_SIZE_MAX = 16 * 1024 };
    const char *home = environment_value_in(environment, "HOME");
    struct passwd entry, *found = NULL;
    char strings[ENTRY_SIZE_MAX];

    if (home)
        return xstrdup(home);
    if (getpwuid_r(geteuid(), &entry, strings, sizeof strings, &found) != 0 || !found)
        return NULL;
    return found->pw_dir[0] == '/' ? xstrdup(found->pw_dir) : NULL;
}

char *user_state_directory(void) {
    const char *base = environment_value("XDG_STATE_HOME");
    _cleanup_free_ char *home = home_directory(OWN_ENVIRONMENT);

    if (base)
        return xasprintf("%s/raftkv", base);
    return home ? xasprintf("%s/.local/state/raftkv", home) : NULL;
}

char *absolute_path(const char *path) {
    _cleanup_free_ char *directory = path[0] && path[0] != '/' ? get_current_dir_name() : NULL;

    if (!directory)
        return xstrdup(path);
    return xasprintf("%s/%s", strcmp(directory, "/") == 0 ? "" : directory, path);
}
