/*
 * Adds files to an archive, and removes them. A file is synced before it gets its name, and never
 * changes afterwards. There must be only one writer; the caller locks the directory. Errors are as
 * in backup/archive/archive.h, and leave no file behind.
 */
#pragma once

#include "backup/archive/archive.h"
#include "proto/unpack.h"

/* Temporary files start with this. */
#define ARCHIVE_INCOMPLETE ".raftkv-incomplete"

/* Writes one file of changes after the other. */
struct archive_writer;

/* The first file starts at this position. Keeps a pointer to the archive. */
struct archive_writer *archive_writer_new(const struct archive *archive, uint64_t cluster_id,
                                          uint64_t timeline, struct archive_position after);
/* Discards the changes that were not committed. */
struct archive_writer *archive_writer_free(struct archive_writer *writer);
/* Returns where the last file ends. A failure discards all later changes, so continue from this
 * position. */
struct archive_position archive_writer_position(const struct archive_writer *writer);

/* Takes the changes in the order of their revisions. A time that runs backwards is raised. */
int archive_writer_add(struct archive_writer *writer, const Raftkv__V1__Change *change,
                       struct failure *failure);
/*
 * Makes the added changes durable. They must be all that the cluster has through this position.
 * Call it about once a second. It writes a file also if only the time has advanced, because a
 * reader cannot tell an idle cluster from a stopped archiver otherwise.
 */
int archive_writer_commit(struct archive_writer *writer, struct archive_position through,
                          struct failure *failure);

enum { ARCHIVE_REASON_MAX = 255 };
/* Records that no changes follow this position. The reason is a sentence for `check`. */
int archive_write_gap(const struct archive *archive, uint64_t cluster_id, uint64_t timeline,
                      struct archive_position last, const char *reason, struct failure *failure);

int archive_remove(const struct archive *archive, const struct archive_file *file,
                   struct failure *failure);

/*
 * Lists the archive again, combines small files into larger ones, and removes those that were
 * combined ARCHIVE_COPY_SEC ago. Call it about once a minute; each call does a bounded amount of
 * work. `now` is this machine's time. A damaged file is reported once, and then left alone.
 */
int archive_combine(struct archive *archive, uint64_t now, struct failure *failure);
/* Seconds for which combined files stay, so that a copy or a reader still finds what it listed. */
enum { ARCHIVE_COPY_SEC = 15 * 60 };

/* Durably creates an empty file, whose name carries the information. */
int archive_write_empty(const struct archive *archive, const char *name, struct failure *failure);
