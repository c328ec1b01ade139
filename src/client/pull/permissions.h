/* The owner, group, mode, ACLs and SELinux label of a directory, which pull gives to its files.
 * Functions return 0 or a negative errno. */
#pragma once

#include <sys/types.h>

#include "base/memory.h"

struct file_permissions {
    uid_t owner;
    gid_t group;
    mode_t mode;
    struct buffer acl, default_acl, label; /* empty: none */
};

/* Replaces the contents of `permissions`, which starts zeroed. */
int file_permissions_read(struct file_permissions *permissions, int fd);
/* Gives another directory exactly these permissions. */
int file_permissions_copy(const struct file_permissions *permissions, int fd);
/* For a file or directory inside. It keeps those bits of its own mode that the directory has too.
 */
int file_permissions_inherit(const struct file_permissions *permissions, int fd);
void file_permissions_deinit(struct file_permissions *permissions);

/* The umask with which new files get that mode. */
static inline mode_t file_permissions_umask(const struct file_permissions *permissions) {
    return ~permissions->mode & 0077;
}
