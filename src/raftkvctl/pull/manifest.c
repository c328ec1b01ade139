#include "raftkvctl/pull/manifest.h"

#include <endian.h>
#include <errno.h>

#include "base/cleanup.h"
#include "base/file.h"

#define MAGIC "raftkv pull 1\n"

/* The header of a manifest file. The paths come after it. Numbers are little-endian. */
struct manifest_header {
    char magic[16];
    uint64_t revision, paths_size;
    uint8_t digest[FILE_DIGEST_SIZE];
};

int pull_manifest_save(int at, const char *name, uint64_t revision,
                       const struct tree_listing *files) {
    _cleanup_(buffer_deinit) struct buffer contents = BUFFER_NULL;
    struct manifest_header header = {.magic = MAGIC, .revision = htole64(revision)};
    _cleanup_close_ int fd = openat(at, name, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    int r;

    if (fd < 0)
        return -errno;
    buffer_append(&contents, &header, sizeof header);
    for (size_t i = 0; i < files->count; i++)
        buffer_append(&contents, files->files[i].path, strlen(files->files[i].path) + 1);
    header.paths_size = htole64(contents.size - sizeof header);
    memcpy(header.digest, files->digest, sizeof header.digest);
    memcpy(contents.data, &header, sizeof header);
    r = fd_write(fd, buffer_bytes(&contents)) ?: (fsync(fd) < 0 ? -errno : 0);
    /* After a failed sync, the file could still be read, although it is not on the disk. */
    if (r < 0)
        (void)unlinkat(at, name, 0);
    return r;
}

int pull_manifest_set_revision(int at, const char *name, uint64_t revision) {
    _cleanup_close_ int fd = openat(at, name, O_WRONLY | O_CLOEXEC);
    const uint64_t field = htole64(revision);

    if (fd < 0 || pwrite(fd, &field, sizeof field, offsetof(struct manifest_header, revision)) < 0)
        return -errno;
    return fdatasync(fd) < 0 ? -errno : 0;
}

int pull_manifest_load(struct pull_manifest *manifest, int at, const char *name) {
    _cleanup_(buffer_deinit) struct buffer contents = BUFFER_NULL;
    _cleanup_close_ int fd = openat(at, name, O_RDONLY | O_CLOEXEC);
    struct manifest_header header;
    int r;

    if (fd < 0)
        return -errno;
    r = fd_read(fd, &contents, SIZE_MAX);
    if (r < 0)
        return r;
    if (contents.size < sizeof header)
        return -EBADMSG;
    memcpy(&header, contents.data, sizeof header);
    buffer_consume(&contents, sizeof header);
    if (memcmp(header.magic, MAGIC, sizeof MAGIC) != 0 ||
        le64toh(header.paths_size) != contents.size ||
        (contents.size > 0 && contents.data[contents.size - 1] != '\0'))
        return -EBADMSG;
    manifest->revision = le64toh(header.revision);
    memcpy(manifest->digest, header.digest, sizeof header.digest);
    buffer_set(&manifest->paths, buffer_bytes(&contents));
    return 0;
}

const char *pull_manifest_find_unlisted(const struct pull_manifest *manifest,
                                        const struct tree_listing *files) {
    const char *paths = (const char *)manifest->paths.data;
    size_t at = 0;

    for (size_t i = 0; i < files->count; i++) {
        const char *path = files->files[i].path;

        while (at < manifest->paths.size && strcmp(paths + at, path) < 0)
            at += strlen(paths + at) + 1;
        if (at == manifest->paths.size || strcmp(paths + at, path) != 0)
            return path;
    }
    return NULL;
}

void pull_manifest_deinit(struct pull_manifest *manifest) {
    buffer_deinit(&manifest->paths);
}
