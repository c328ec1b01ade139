#include "raftkvctl/pull/held_version.h"

#include <inttypes.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/file.h"

/* A file in the work directory, with the installed revision and version as "REVISION ID", a NUL,
 * and the digest of the modes. Release 0.13.0 neither writes nor reads the last two. */
#define HELD_VERSION "version"
#define TRIAL_MARK "trial" /* an empty file in the work directory */

void held_version_save(const struct pull_target *target, struct version_id id) {
    _cleanup_close_ int fd =
        openat(target->work, HELD_VERSION, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

    if (fd >= 0)
        dprintf(fd, "%" PRIu64 " %s%c%s", target->revision, id.text, '\0', id.modes);
}

struct version_id held_version_load(const struct pull_target *target) {
    _cleanup_close_ int fd = openat(target->work, HELD_VERSION, O_RDONLY | O_CLOEXEC);
    struct version_id id = {0};
    char text[64] = "", *rest;

    if (fd < 0 || read(fd, text, sizeof text - 1) < 0 || target->revision == 0)
        return id;
    /* Use the saved version ID only if it is as new as the directory. Another pull may have
     * installed a later revision without saving that revision's ID. */
    if (strtoull(text, &rest, 10) < target->revision || strlen(rest) != sizeof id.text)
        return id;
    memcpy(id.text, rest + 1, sizeof id.text);
    rest += sizeof id.text + 1;
    if (rest < text + sizeof text && strlen(rest) == sizeof id.modes - 1)
        memcpy(id.modes, rest, sizeof id.modes);
    return id;
}

void trial_mark_set(const struct pull_target *target, bool exists) {
    if (exists)
        (void)mknodat(target->work, TRIAL_MARK, S_IFREG | 0600, 0);
    else if (trial_mark_exists(target))
        (void)unlinkat(target->work, TRIAL_MARK, 0);
}

bool trial_mark_exists(const struct pull_target *target) {
    return faccessat(target->work, TRIAL_MARK, F_OK, 0) == 0;
}
