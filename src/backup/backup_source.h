/*
 * backup: opens any source that can be restored, checked, imported or compared, and presents it as
 * a backup. This is the only place that recognises which kind of source a path is. Any other kind
 * of source is converted into a raftkv backup, in an unnamed temporary file. This folder never
 * prints. May use base, proto and its subfolders.
 *
 * All errors come with a message in `failure`. A negative errno reports a failed file operation.
 */
#pragma once

#include "backup/archive/replay.h"
#include "backup/etcd/etcd_snapshot.h"
#include "backup/format/backup_keys.h"

enum backup_source_kind {
    BACKUP_SOURCE_BACKUP, /* also a snapshot that a node has sent in etcd's format */
    BACKUP_SOURCE_ETCD,   /* a snapshot, or the database of a stopped member */
    BACKUP_SOURCE_ARCHIVE,
};

struct backup_source_options {
    struct backup_context context; /* `temporary` may be NULL for temporary_directory() */
    /* Only verify the source. A backup in a pipe then needs no temporary copy. An archive is only
     * recognised, and is left to archive_check(). */
    bool only_verify;
    /* The caller writes nothing to disk, so it may have no directory for temporary files. Those for
     * a file in etcd's format are then kept in memory. */
    bool only_reads;
    /* The point to restore from an archive; if empty, the archive's end. Other kinds of source fail
     * if it is set. */
    struct point until;
    uint64_t end_of; /* a cluster's ID, to read its end from an archive instead; or 0 */
    enum digest_policy etcd_digest;
    /* Do not convert a file in etcd's format. Only source->etcd is usable then, and the header of a
     * backup. */
    bool keep_etcd_file;
};

/* An open source must not be moved. A zeroed one is closed. */
struct backup_source {
    enum backup_source_kind kind;
    /* Use backup_keys_verify() and backup_keys_next(), or read the backup from keys.fd. */
    struct backup_keys keys;
    struct etcd_file etcd; /* its descriptor is closed by the conversion */
    struct etcd_contents etcd_contents;
    struct archive_point point;
    bool is_verified; /* `only_verify` has filled keys.summary already; the keys cannot be read */

    struct backup_context context;
    struct buffer head;
    bool owns_fd;
};

/* Whether input that starts with these bytes looks like one of the kinds of source. `head` has at
 * least one byte. */
bool backup_source_matches(struct bytes head);

/* "-" is standard input, and a directory is an archive. Call backup_source_close() also after an
 * error. */
[[nodiscard]] int backup_source_open(struct backup_source *source, const char *path,
                                     const struct backup_source_options *options,
                                     struct failure *failure);
/* Like backup_source_open(), for a borrowed file or pipe, from which `head` has been read
 * already. */
[[nodiscard]] int backup_source_open_fd(struct backup_source *source, int fd, struct bytes head,
                                        const struct backup_source_options *options,
                                        struct failure *failure);
/* Converts a file in etcd's format that `keep_etcd_file` has kept. */
[[nodiscard]] int backup_source_convert(struct backup_source *source, struct failure *failure);
void backup_source_close(struct backup_source *source);

/* Warns if the source's header says that the data may be out of date. */
void backup_source_warn_if_stale(const struct backup_source *source,
                                 const struct backup_header *header);
