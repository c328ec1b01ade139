#include "raftkvctl/pull/permissions.h"

#include <endian.h>
#include <errno.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

/* If a file has an ACL, the group bits of its mode are the ACL's mask. Copying the mode without the
 * ACL would give the whole group the rights that were meant for one user. */
#define ACL "system.posix_acl_access"
#define DEFAULT_ACL "system.posix_acl_default"
#define LABEL "security.selinux"

static int error_unless_absent(void) {
    return errno == ENODATA || errno == EOPNOTSUPP ? 0 : -errno;
}

static int read_attribute(int fd, const char *name, struct buffer *value) {
    ssize_t size = fgetxattr(fd, name, NULL, 0);

    value->size = 0;
    if (size > 0)
        size = fgetxattr(fd, name, buffer_reserve(value, (size_t)size), (size_t)size);
    if (size < 0)
        return error_unless_absent();
    value->size = (size_t)size;
    return 0;
}

int file_permissions_read(struct file_permissions *permissions, int fd) {
    struct stat status;
    int r;

    if (fstat(fd, &status) < 0)
        return -errno;
    permissions->owner = status.st_uid;
    permissions->group = status.st_gid;
    permissions->mode = status.st_mode;
    r = read_attribute(fd, ACL, &permissions->acl);
    if (r < 0)
        return r;
    r = read_attribute(fd, LABEL, &permissions->label);
    if (r < 0 || !S_ISDIR(status.st_mode))
        return r;
    return read_attribute(fd, DEFAULT_ACL, &permissions->default_acl);
}

static int change_attribute(int fd, const char *name, const struct buffer *from,
                            const struct buffer *to) {
    if (bytes_compare(buffer_bytes(from), buffer_bytes(to)) == 0)
        return 0;
    if (to->size == 0)
        return fremovexattr(fd, name) < 0 ? error_unless_absent() : 0;
    return fsetxattr(fd, name, to->data, to->size, 0) < 0 ? -errno : 0;
}

static int change_permissions(int fd, const struct file_permissions *from,
                              const struct file_permissions *to, mode_t mode) {
    int r;

    if ((from->owner != to->owner || from->group != to->group) &&
        fchown(fd, to->owner, to->group) < 0)
        return -errno;
    r = to->label.size > 0 ? change_attribute(fd, LABEL, &from->label, &to->label) : 0;
    if (r < 0)
        return r;
    r = change_attribute(fd, ACL, &from->acl, &to->acl);
    if (r < 0)
        return r;
    /* Setting an ACL also changes the mode, so always set the mode again if there is an ACL. */
    if (((from->mode & ALLPERMS) != mode || to->acl.size > 0) && fchmod(fd, mode) < 0)
        return -errno;
    return 0;
}

int file_permissions_copy(const struct file_permissions *permissions, int fd) {
    _cleanup_(file_permissions_deinit) struct file_permissions own = {0};
    int r = file_permissions_read(&own, fd);

    if (r < 0)
        return r;
    r = change_attribute(fd, DEFAULT_ACL, &own.default_acl, &permissions->default_acl);
    if (r < 0)
        return r;
    return change_permissions(fd, &own, permissions, permissions->mode & ALLPERMS);
}

struct file_permissions file_permissions_inherit(const struct file_permissions *parent,
                                                 const struct file_permissions *top, mode_t type) {
    const mode_t may_enter = parent->mode & (S_IXUSR | S_IXGRP | S_IXOTH);
    struct file_permissions result = *parent;

    result.default_acl = BUFFER_NULL;
    /* A file's mode depends on who may enter its directory, not on who may list it. In
     * /etc/ssl/private, for example, the group may read the files without listing them. */
    if (type == S_IFREG)
        result.mode = S_IFREG | (top->mode & (may_enter << 2 | may_enter << 1));
    return result;
}

bool file_acls_equal(const struct buffer *a, const struct buffer *b) {
    struct posix_acl_xattr_entry first, second;

    if (a->size != b->size)
        return false;
    for (size_t at = sizeof(struct posix_acl_xattr_header); at + sizeof first <= a->size;
         at += sizeof first) {
        memcpy(&first, a->data + at, sizeof first);
        memcpy(&second, b->data + at, sizeof second);
        if (le16toh(first.e_tag) & (ACL_USER_OBJ | ACL_MASK | ACL_OTHER))
            first.e_perm = second.e_perm;
        if (memcmp(&first, &second, sizeof first) != 0)
            return false;
    }
    return true;
}

bool file_permissions_equal(const struct file_permissions *a, const struct file_permissions *b) {
    return a->owner == b->owner && a->group == b->group && a->mode == b->mode &&
           file_acls_equal(&a->acl, &b->acl);
}

void file_permissions_deinit(struct file_permissions *permissions) {
    buffer_deinit(&permissions->acl);
    buffer_deinit(&permissions->default_acl);
    buffer_deinit(&permissions->label);
}
