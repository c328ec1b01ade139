/* The owner, group, mode, ACLs and SELinux label of a file or directory.
 * Functions return 0 or a negative errno. */
#pragma once

#include <sys/types.h>

#include "base/memory.h"

struct file_permissions {
    uid_t owner;
    gid_t group;
    mode_t mode;
    struct buffer acl, default_acl, label; /* each is empty if the file has none */
};

/* Reads the permissions of `fd` into `permissions`, which is zeroed or holds an earlier result. */
[[nodiscard]] int file_permissions_read(struct file_permissions *permissions, int fd);
/* Gives a file or directory exactly these permissions. */
[[nodiscard]] int file_permissions_copy(const struct file_permissions *permissions, int fd);
/* Returns the permissions that pull gives to a new entry of the directory `parent`. `top` is the
 * pulled directory, and `type` is S_IFREG or S_IFDIR. The result borrows from `parent`. */
struct file_permissions file_permissions_inherit(const struct file_permissions *parent,
                                                 const struct file_permissions *top, mode_t type);
/* Compares the owner, group, mode and ACL. */
bool file_permissions_equal(const struct file_permissions *a, const struct file_permissions *b);
/* Whether two ACLs are equal, apart from the rights that chmod sets: those of the owner, the mask
 * and others. */
bool file_acls_equal(const struct buffer *a, const struct buffer *b);
void file_permissions_deinit(struct file_permissions *permissions);
