#include "base/environment.h"

#include <pwd.h>
#include <stdlib.h>
#include <sys/stat.h>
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

static char *home_of_account(void) {
    enum { ENTRY_SIZE_MAX = 16 * 1024 };
    struct passwd entry, *found = NULL;
    char strings[ENTRY_SIZE_MAX];

    if (getpwuid_r(geteuid(), &entry, strings, sizeof strings, &found) != 0 || !found)
        return NULL;
    return found->pw_dir[0] == '/' ? xstrdup(found->pw_dir) : NULL;
}

char *home_directory(char *const *environment) {
    const char *home = environment_value_in(environment, "HOME");

    return home ? xstrdup(home) : home_of_account();
}

bool home_is_borrowed(void) {
    const char *home = environment_value("HOME");
    struct stat status;

    return geteuid() == 0 && home && stat(home, &status) == 0 && status.st_uid != 0;
}

char *path_in_own_home(const char *relative) {
    _cleanup_free_ char *home = home_directory(OWN_ENVIRONMENT), *own = NULL;
    _cleanup_free_ char *path = home ? xasprintf("%s/%s", home, relative) : NULL;

    if (path && home_is_borrowed() && access(path, F_OK) < 0)
        own = home_of_account();
    return own ? xasprintf("%s/%s", own, relative) : TAKE(path);
}

char *user_state_directory(void) {
    const char *base = environment_value("XDG_STATE_HOME");

    return base ? xasprintf("%s/raftkv", base) : path_in_own_home(".local/state/raftkv");
}

char *absolute_path(const char *path) {
    _cleanup_free_ char *directory = path[0] && path[0] != '/' ? get_current_dir_name() : NULL;

    if (!directory)
        return xstrdup(path);
    return xasprintf("%s/%s", strcmp(directory, "/") == 0 ? "" : directory, path);
}
