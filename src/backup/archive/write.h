/*
 * Adds files to an archive, and removes them. Apart from ARCHIVE_IDLE, a file is synced before it
 * gets its name, and never changes afterwards. There must be only one writer; the caller locks the
 * directory. Errors are as in backup/archive/archive.h, and leave no file behind.
 */
#pragma once

#include "backup/archive/archive.h"
#include "proto/unpack.h"

/* Temporary files start with this. */
#define ARCHIVE_INCOMPLETE ".raftkv-incomplete"

/* Writes one file of changes after the other. */
struct archive_writer;

/* Creates a writer whose first file starts at the position `after`. Keeps a pointer to `archive`.
 */
struct archive_writer *archive_writer_new(const struct archive *archive, uint64_t cluster_id,
                                          uint64_t timeline, struct archive_position after);
/* Discards the changes that were not committed. */
struct archive_writer *archive_writer_free(struct archive_writer *writer);
/* Returns the position at which the last committed file ends. After a failure, the writer has
 * discarded all later changes, so continue from this position. */
struct archive_position archive_writer_position(const struct archive_writer *writer);

/* Adds a change. Changes must come in the order of their revisions. If a change's time is earlier
 * than that of the previous change, the previous time is stored instead. */
[[nodiscard]] int archive_writer_add(struct archive_writer *writer,
                                     const Raftkv__V1__Change *change, struct failure *failure);
/*
 * Makes the added changes durable. All of the cluster's changes up to `through` must have been
 * added. It writes a file even if only the time has advanced.
 * Otherwise a reader could not distinguish an idle cluster from a stopped archiver.
 */
[[nodiscard]] int archive_writer_commit(struct archive_writer *writer,
                                        struct archive_position through, struct failure *failure);
/* Records in ARCHIVE_IDLE that only the time has advanced since the last commit. Returns false if
 * a commit is needed instead: for a new revision, after ARCHIVE_IDLE_SEC, or after an error. */
bool archive_writer_note_idle(const struct archive_writer *writer, struct archive_position through);
/* A power failure, or a release that does not read ARCHIVE_IDLE, loses at most so much idle time.
 */
enum { ARCHIVE_IDLE_SEC = 60 };
/* Replaces ARCHIVE_IDLE with the file that it names, as far as the disk allows. Lists the archive
 * again, from now on without idle time. Call it before any other function here. */
[[nodiscard]] int archive_settle_idle(struct archive *archive, struct failure *failure);

enum { ARCHIVE_REASON_MAX = 255 };
/* Records that no changes follow the position `last`. `reason` is a sentence, which the command
 * `check` reports. */
[[nodiscard]] int archive_write_gap(const struct archive *archive, uint64_t cluster_id,
                                    uint64_t timeline, struct archive_position last,
                                    const char *reason, struct failure *failure);

[[nodiscard]] int archive_remove(const struct archive *archive, const struct archive_file *file,
                                 struct failure *failure);

/*
 * Lists the archive again, combines small files into larger ones, and removes those that were
 * combined ARCHIVE_COPY_SEC ago. Call it about once a minute; each call does a bounded amount of
 * work. `now` is this machine's time. A damaged file is reported once, and then left alone.
 */
[[nodiscard]] int archive_combine(struct archive *archive, uint64_t now, struct failure *failure);
/* How many seconds small files are kept after they have been combined. A program that copies or
 * reads the archive can then still find the files that it has listed. */
enum { ARCHIVE_COPY_SEC = 15 * 60 };

/* Durably creates an empty file, whose name carries the information. */
[[nodiscard]] int archive_write_empty(const struct archive *archive, const char *name,
                                      struct failure *failure);
