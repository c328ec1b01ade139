/* The record of a version that pull has written: its revision, its digest and its files' names.
 * Functions that return an int return 0 or a negative errno. */
#pragma once

#include "client/pull/tree_listing.h"

/* A zeroed manifest lists no file. */
struct pull_manifest {
    uint64_t revision;
    uint8_t digest[FILE_DIGEST_SIZE];
    struct buffer paths; /* sorted, each with its NUL */
};

/* Writes and syncs the file, but not its directory. */
int pull_manifest_save(int at, const char *name, uint64_t revision,
                       const struct tree_listing *files);
/* Reads a manifest. Returns -EBADMSG if the file is incomplete, or is not a manifest. */
int pull_manifest_load(struct pull_manifest *manifest, int at, const char *name);
/* The path of the first file that the manifest does not list, or NULL. */
const char *pull_manifest_find_unlisted(const struct pull_manifest *manifest,
                                        const struct tree_listing *files);
void pull_manifest_deinit(struct pull_manifest *manifest);
