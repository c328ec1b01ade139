#include "backup/archive/authority.h"

#include <endian.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/file.h"

#define FILE_NAME "latest.ca"

enum { RENEW_SEC = 60, VALID_SEC = 2 * RENEW_SEC };

/* The file is overwritten without a sync. A torn one matches no CA, and an old one has expired. */
void archive_note_authority(const struct archive *archive, const struct archive_authority *seen,
                            struct archive_authority *recorded) {
    struct archive_authority stored = *seen;
    _cleanup_close_ int fd = -1;

    if (seen->time / RENEW_SEC == recorded->time / RENEW_SEC &&
        memcmp(seen->fingerprint, recorded->fingerprint, sizeof seen->fingerprint) == 0)
        return;
    stored.time = htole64(seen->time);
    fd = openat(archive->fd, FILE_NAME, O_WRONLY | O_CREAT | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC,
                0600);
    if (fd >= 0 && fd_write(fd, (struct bytes){(const uint8_t *)&stored, sizeof stored}) == 0)
        *recorded = *seen;
}

bool archive_find_authority(const char *path, uint8_t ret[static ARCHIVE_FINGERPRINT_SIZE]) {
    _cleanup_(archive_deinit) struct archive archive = ARCHIVE_NULL;
    _cleanup_free_ struct archive_span *spans = NULL;
    _cleanup_close_ int fd = -1;
    struct archive_authority stored;
    struct failure ignored;
    size_t count;

    if (archive_open(&archive, path, &ignored) != 0)
        return false;
    spans = archive_spans(&archive, &count);
    fd = openat(archive.fd, FILE_NAME, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (count == 0 || fd < 0 || read(fd, &stored, sizeof stored) != sizeof stored ||
        spans[count - 1].last.time > le64toh(stored.time) + VALID_SEC)
        return false;
    memcpy(ret, stored.fingerprint, sizeof stored.fingerprint);
    return true;
}
