#include "store/fs/hooks.h"

#include <db.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdarg.h>
#include <unistd.h>

#include "base/memory.h"
#include "store/fs/fetch.h"
#include "store/fs/gather.h"
#include "store/fs/sync.h"

static _Thread_local bool skips_library_syncs;

void store_skip_library_syncs(bool skip) {
    skips_library_syncs = skip;
}

static int library_sync(int fd) {
    if (!skips_library_syncs)
        store_sync_data(fd);
    return 0;
}

static int library_open(const char *path, int flags, ...) {
    va_list arguments;
    mode_t mode;

    va_start(arguments, flags);
    mode = flags & O_CREAT ? (mode_t)va_arg(arguments, int) : 0;
    va_end(arguments);
    return store_open(path, flags, mode);
}

static int library_seek(int fd, off_t offset, int whence) {
    if (fetch_has_refused())
        return EAGAIN;
    return gather_seek(offset) || lseek(fd, offset, whence) >= 0 ? 0 : errno;
}

static bool library_would_retry(int error) {
    return error == EINTR || error == EAGAIN || error == EBUSY || error == EIO;
}

/* Berkeley DB's write(). On a full disk, it takes space from the ballast. After other errors, it
 * retries as the library does without a hook. */
static ssize_t library_write(int fd, const void *data, size_t size) {
    int tries = 100;

    if (gather_write(fd, data, size))
        return (ssize_t)size;
    for (size_t done = 0; done < size;) {
        ssize_t n = write(fd, (const char *)data + done, size - done);

        if (n >= 0)
            done += (size_t)n;
        else if (store_finds_space(fd))
            continue;
        else if (!library_would_retry(errno) || --tries == 0)
            return -1;
    }
    return (ssize_t)size;
}

/* The library gets allocators that never fail. After a failed allocation it may crash, or mistake
 * the record that it was reading for the end of the log. */
static void set_hooks(void) {
    db_env_set_func_fsync(library_sync);
    db_env_set_func_open(library_open);
    db_env_set_func_pread(fetch_pread);
    db_env_set_func_seek(library_seek);
    db_env_set_func_write(library_write);
    db_env_set_func_malloc(xmalloc);
    db_env_set_func_realloc(xrealloc);
}

void store_hooks_init(void) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, set_hooks);
}
