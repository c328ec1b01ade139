#include "raftkvctl/certificates/owned_directory.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "base/environment.h"
#include "raftkvctl/certificates/certificate_files.h"
#include "raftkvctl/routing/routing.h"

static int become(const struct stat *owned) {
    if (owner_take_groups(owned) < 0 || setgid(getegid()) < 0 || setuid(owned->st_uid) < 0)
        return -1;
    unsetenv("XDG_CONFIG_HOME");
    return unsetenv("HOME");
}

int owned_directory_enter(struct owned_directory *directory, struct invocation *invocation,
                          const char *path, unsigned flags, struct route *route) {
    struct arguments arguments = *invocation->arguments;
    const bool names_file = arguments.config && strcmp(arguments.config, CONFIG_NONE) != 0;
    struct stat *status = &directory->status;

    /* The working directory changes below. */
    directory->config = names_file ? absolute_path(arguments.config) : NULL;
    directory->path = realpath(path, NULL);
    if (!directory->path || chdir(directory->path) < 0 || stat(".", status) < 0 ||
        (geteuid() == 0 && status->st_uid != 0 && become(status) < 0))
        return fail_local(invocation, "%s: %s", path, strerror(errno));
    if (!arguments.config && access(CONFIG_CLIENT_FILE, F_OK) == 0)
        directory->config = xasprintf("%s/" CONFIG_CLIENT_FILE, directory->path);
    arguments.config = directory->config ?: arguments.config;
    /* Root uses the working directory instead of the path, because the owner of a parent directory
     * could still make that path lead elsewhere. */
    arguments.tls = (struct tls_choice){.directory = geteuid() == 0 ? "." : directory->path};
    arguments.set_by.directory = SETTING_BY_OPTION;
    arguments.set_by.authority = arguments.set_by.certificate = SETTING_UNSET;
    if (directory->config)
        arguments.set_by.config = SETTING_BY_OPTION;
    arguments.flags = COMMAND_TLS_FILES | flags;
    return route_resolve(invocation, &arguments, route);
}

const char *owned_directory_find_change(const struct owned_directory *directory) {
    const struct stat *before = &directory->status;
    struct stat status;

    /* Unlike stat("."), this needs no permission to enter the directory. */
    if (fstatat(AT_FDCWD, "", &status, AT_EMPTY_PATH) == 0 && status.st_uid != before->st_uid)
        return "has a new owner";
    if (stat(directory->path, &status) == 0 &&
        (status.st_dev != before->st_dev || status.st_ino != before->st_ino))
        return "has been replaced";
    return NULL;
}

void owned_directory_deinit(struct owned_directory *directory) {
    free(directory->path);
    free(directory->config);
}
