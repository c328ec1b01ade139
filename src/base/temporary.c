#include "base/temporary.h"

#include <errno.h>
#include <unistd.h>

#include "base/environment.h"
#include "base/file.h"
#include "base/shortage.h"

const char *temporary_directory(void) {
    return environment_value("TMPDIR") ?: "/var/tmp";
}

static int fail(const char *directory, int error, struct failure *failure) {
    failure_set(failure, is_out_of_space(-error) ? ERROR_NO_SPACE : ERROR_INTERNAL,
                "Cannot write a temporary file in %s: %s. Set TMPDIR to use another directory.",
                directory, strerror(error));
    return -error;
}

int temporary_open(const char *directory, struct failure *failure) {
    _cleanup_free_ char *path = xasprintf("%s/.raftkv.XXXXXX", directory);
    int fd = open(directory, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);

    if (fd >= 0)
        return fd;
    /* Not all file systems have O_TMPFILE. There, the file has a name for a moment. */
    fd = mkostemp(path, O_CLOEXEC);
    if (fd < 0)
        return fail(directory, errno, failure);
    (void)unlink(path);
    return fd;
}

int temporary_write(int fd, const char *directory, struct bytes data, struct failure *failure) {
    int r = fd_write(fd, data);

    return r < 0 ? fail(directory, -r, failure) : 0;
}
