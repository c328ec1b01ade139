/*
 * replaced_files: remembers across restarts which clusters a restore has replaced, so that clients
 * keep refusing them.
 *
 * Each replaced cluster has a file, replaced-clusters/ID. To use that cluster again, the user
 * deletes the file. A new cluster can replace only a cluster with the same CA. So the file lists
 * the CA of each cluster that has claimed the replacement, and only nodes with one of those CAs are
 * refused. An empty file, as 0.7.0 wrote it, applies to all nodes.
 *
 * The files are looked for in the directory of the TLS files, the user's state directory,
 * $STATE_DIRECTORY/raftkv and the caller's fallback directory. A new file goes to the first of
 * these directories that the caller owns and can write to.
 */
#pragma once

#include <openssl/types.h>

#include "cluster/cluster_ids.h"

#define REPLACED_DIRECTORY "replaced-clusters"

/* The directories that hold the files of replaced clusters, and the CA whose clusters are of
 * interest. The directories `tls` and `fallback` may be NULL. */
struct replaced_places {
    const char *tls;
    bool only_reads_tls;
    const char *fallback;
    uint64_t authority; /* the CA's ID, from replaced_authority_of() or replaced_authority_in() */
};

/* These two functions return a number that identifies the CA that has issued a certificate, or 0 if
 * there is no certificate. The second one reads the file tls.crt in `directory`. */
uint64_t replaced_authority_of(X509 *certificate);
uint64_t replaced_authority_in(const char *directory);

/* Whether any directory may have a record of a replaced cluster. */
bool replaced_files_exist(const struct replaced_places *places);
/* Returns the paths of the files that mark this cluster as replaced, as text for a message
 * (malloc'd). Returns NULL if there is no such file. */
char *replaced_files_find(const struct replaced_places *places, uint64_t cluster_id);
/* Records on disk that these clusters have been replaced. Returns false if a record could not be
 * written to any of the directories. */
bool replaced_files_save(const struct replaced_places *places, const struct cluster_ids *clusters);
