/* A manifest is a file that describes one version of the pulled directory: its revision, its digest
 * and the names of its files. Functions that return an int return 0 or a negative errno. */
#pragma once

#include "raftkvctl/pull/tree_listing.h"

/* A zeroed manifest lists no file. */
struct pull_manifest {
    uint64_t revision;
    uint8_t digest[FILE_DIGEST_SIZE];
    struct buffer paths; /* the files' paths, sorted, each terminated by a NUL */
};

/* Writes a manifest of `files` to the file `name` in the directory `at`. Syncs that file, but not
 * the directory. */
[[nodiscard]] int pull_manifest_save(int at, const char *name, uint64_t revision,
                                     const struct tree_listing *files);
/* Overwrites the revision in a manifest. A crash leaves the old or the new one, because the header
 * lies within one sector. */
[[nodiscard]] int pull_manifest_set_revision(int at, const char *name, uint64_t revision);
/* Reads a manifest. Returns -EBADMSG if the file is incomplete, or is not a manifest. */
[[nodiscard]] int pull_manifest_load(struct pull_manifest *manifest, int at, const char *name);
/* Returns the path of the first entry of `files` that the manifest does not list, or NULL. */
const char *pull_manifest_find_unlisted(const struct pull_manifest *manifest,
                                        const struct tree_listing *files);
void pull_manifest_deinit(struct pull_manifest *manifest);
