/*
 * key_source: where diff, revert and import get keys from: a backup, an archive, a JSON export, or
 * another named cluster. This is the only place that tells these apart. Functions that return an
 * int return an exit status.
 */
#pragma once

#include "raftkvctl/compare/key_stream.h"
#include "raftkvctl/input/source.h"

enum key_source_kind {
    KEY_SOURCE_NONE,
    KEY_SOURCE_BACKUP, /* also a snapshot of etcd */
    KEY_SOURCE_ARCHIVE,
    KEY_SOURCE_EXPORT,
    KEY_SOURCE_CLUSTER,
};

/* An open source must not be moved in memory. A zeroed one is closed. */
struct key_source {
    struct invocation *invocation;
    enum key_source_kind kind;
    const char *name; /* for messages: the path, "standard input", or the cluster's name */

    struct source input; /* the file or pipe, from which nothing has been consumed yet */
    bool owns_fd;
    /* If the input is a regular file: its size, and the offset at which it was opened. */
    bool is_file;
    off_t size, start;

    /* The other cluster is read as if by a second command, with its own settings. */
    struct arguments arguments;
    struct route route;
    struct invocation reader;
};

/* Opens the cluster of --source-cluster=, or else `path`, which is "-" for standard input. Fails if
 * `point` is set, but the source holds only one state. Call key_source_close() also after an
 * error. */
[[nodiscard]] int key_source_open(struct key_source *source, struct invocation *invocation,
                                  const char *path, struct point point);
/* Whether a revision or a time can select among several states of the source. */
bool key_source_has_points(const struct key_source *source);

/* Opens `stream` at the first key that the source has at `point`. `modes` is an empty table, which
 * then has the mode of every key that the stream has reached. `prefix` selects the keys; if it is
 * NULL, the command line does (compare/selection.h). Only a source with points can be read twice.
 */
[[nodiscard]] int key_source_read(struct key_source *source, struct key_stream *stream,
                                  struct file_modes *modes, const char *prefix, struct point point);
/* Tells the user which cluster the stream's keys are from, and how old they are. `compares` is as
 * for point_show_origin(). */
[[nodiscard]] int key_source_show_origin(const struct key_source *source,
                                         const struct key_stream *stream, bool compares);

/* Close the source's streams first. If reading another cluster has failed, this prints the error,
 * with hints about that cluster. */
void key_source_close(struct key_source *source);
