#include "lost_writes.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/check.h"

enum { BLOCK_SIZE = 4096, FILES_MAX = 256 };

/* ---- the process in which the sync fails ---- */

static struct lost_blocks *recorded;

/* For each file, the range that was written since its last sync, through any descriptor. */
static struct unsynced {
    ino_t inode;
    off_t from, to;
} files[FILES_MAX];

/* Returns the file's entry in `files`, or NULL if the descriptor is not a regular file. */
static struct unsynced *unsynced_of(int fd) {
    struct unsynced *file = files;
    struct stat status;

    if (syscall(SYS_fstat, fd, &status) < 0 || !S_ISREG(status.st_mode))
        return NULL;
    while (file->inode != 0 && file->inode != status.st_ino)
        check(++file < files + FILES_MAX);
    file->inode = status.st_ino;
    return file;
}

static void note_write(struct unsynced *file, const struct system_call *call) {
    off_t from = strcmp(call->name, "write") == 0 ? lseek(call->fd, 0, SEEK_CUR) : call->offset;

    file->from = file->to == 0 ? from : MIN(file->from, from);
    file->to = MAX(file->to, from + (off_t)call->size);
}

static void note_failed_sync(const struct unsynced *file, int fd) {
    char link[64];

    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    check(readlink(link, recorded->path, sizeof recorded->path - 1) > 0);
    recorded->from = file->from;
    recorded->to = roundup(file->to, BLOCK_SIZE);
}

void lost_writes_record(struct lost_blocks *blocks) {
    recorded = blocks;
}

void lost_writes_note(const struct system_call *call, bool fails) {
    bool writes = system_call_writes(call);
    struct unsynced *file = NULL;

    if (recorded && (writes || system_call_syncs(call)))
        file = unsynced_of(call->fd);
    if (!file)
        return;
    if (writes)
        note_write(file, call);
    else if (fails)
        note_failed_sync(file, call->fd);
    else
        file->from = file->to = 0;
}

/* ---- the process that starts after the failed sync ---- */

static struct lost_blocks lost;
static int lost_fd = -1; /* follows the file if it is renamed or replaced */

static int watch_truncation(const struct system_call *call) {
    if (call->path && (call->flags & O_TRUNC) && strcmp(call->path, lost.path) == 0)
        lost.to = lost.from;
    return SYSTEM_CALL_IS_MADE;
}

void lost_writes_resume(const struct lost_blocks *blocks) {
    lost = *blocks;
    lost_fd = lost.path[0] ? open(lost.path, O_WRONLY | O_CLOEXEC) : -1;
    system_call_hook = watch_truncation;
}

void lost_writes_cut_power(void) {
    const int mode = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE;

    if (lost_fd >= 0 && lost.from < lost.to)
        check(fallocate(lost_fd, mode, lost.from, lost.to - lost.from) == 0);
    lost.to = lost.from;
}
