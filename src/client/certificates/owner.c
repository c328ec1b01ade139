#include "client/certificates/owner.h"

#include <grp.h>
#include <pwd.h>
#include <unistd.h>

int owner_take_groups(const struct stat *owned) {
    const struct passwd *user = getpwuid(owned->st_uid);
    gid_t group = user ? user->pw_gid : owned->st_gid;

    if ((user ? initgroups(user->pw_name, group) : setgroups(0, NULL)) < 0)
        return -1;
    return setegid(group);
}
