/*
 * To find differences, this file merges two sorted streams of keys: the cluster's, and those of an
 * earlier revision or of a backup.
 */
#include "raftkvctl/compare/comparison.h"

#include "raftkvctl/compare/selection.h"
#include "raftkvctl/core/point.h"

typedef Raftkv__V1__KeyValue KeyValue;

static int compare_fields(ProtobufCBinaryData a, ProtobufCBinaryData b) {
    return bytes_compare((struct bytes){a.data, a.len}, (struct bytes){b.data, b.len});
}

/* Selects the lower of the two current keys, on the sides that have it. */
static void select_key(struct comparison *comparison) {
    const KeyValue *before = comparison->before.item, *after = comparison->after.item;
    int order = before && after ? compare_fields(before->key, after->key) : 0;

    comparison->old_item = order <= 0 ? before : NULL;
    comparison->new_item = order >= 0 ? after : NULL;
    if (comparison->new_item && comparison->new_item->lease == 0)
        comparison->new_without_lease++;
}

static bool has_same_mode(const struct comparison *comparison, struct bytes key) {
    return !comparison->compares_modes || file_modes_find(&comparison->old_modes, key) ==
                                              file_modes_find(&comparison->new_modes, key);
}

static bool is_unchanged(const struct comparison *comparison) {
    const KeyValue *before = comparison->old_item, *after = comparison->new_item;

    return before && after && before->lease == after->lease &&
           compare_fields(before->value, after->value) == 0 &&
           has_same_mode(comparison, (struct bytes){before->key.data, before->key.len});
}

int comparison_next(struct comparison *comparison) {
    do {
        int status = comparison->old_item ? key_stream_advance(&comparison->before) : 0;

        if (status == 0 && comparison->new_item)
            status = key_stream_advance(&comparison->after);
        if (status != 0)
            return status;
        if (comparison->keys++ % 1000 == 0)
            progress_count("comparing", comparison->keys - 1, 0, "keys");
        select_key(comparison);
    } while (is_unchanged(comparison));
    return 0;
}

/* Call it after opening `after`, so that a mode is never older than its key. */
static int read_latest_modes(struct comparison *comparison, struct invocation *invocation) {
    int status = file_modes_read(&comparison->new_modes, invocation, invocation->arguments,
                                 (struct point){0});

    comparison->compares_modes =
        !comparison->old_modes.is_unknown && !comparison->new_modes.is_unknown;
    if (status == 0 && !comparison->compares_modes && file_modes_count(&comparison->old_modes) > 0)
        shortfall("Private and executable files lose their modes, because this user may not "
                  "use their keys below " FILE_MODES_ROOT
                  ". Upgrade the nodes, or allow that in the user's role.");
    return status;
}

static int read_saved_modes(struct comparison *comparison, struct invocation *invocation) {
    struct key_stream *before = &comparison->before;
    const struct snapshot_record *first;
    struct failure failure = {0};
    int r = file_modes_read_saved(&comparison->old_modes, &before->source.keys, &first, &failure);

    if (r != 0 && r != ERROR_NOT_FOUND)
        return fail_file(invocation, before->path, r, &failure);
    backup_keys_rewind(&before->source.keys);
    return 0;
}

static int open_old_source(struct comparison *comparison, struct invocation *invocation,
                           struct point from) {
    struct key_stream *before = &comparison->before;
    int status = key_stream_open_source(before, invocation, invocation->arguments->source, from);

    if (status == 0 && comparison->compares_modes)
        status = read_saved_modes(comparison, invocation);
    return status ?: key_stream_advance(before);
}

static int open_old_revision(struct comparison *comparison, struct invocation *invocation,
                             struct point from) {
    int status = key_stream_open_cluster(&comparison->before, invocation, from);

    if (status != 0 || !comparison->compares_modes)
        return status;
    return file_modes_read(&comparison->old_modes, invocation, invocation->arguments,
                           (struct point){.revision = comparison->before.revision});
}

int comparison_open(struct comparison *comparison, struct invocation *invocation, struct point from,
                    struct point to) {
    const char *source = invocation->arguments->source;
    int status = source ? open_old_source(comparison, invocation, from)
                        : open_old_revision(comparison, invocation, from);
    bool within_archive =
        comparison->before.source.kind == BACKUP_SOURCE_ARCHIVE && !point_is_empty(to);

    if (status == 0 && source)
        status = point_show_origin(invocation, &comparison->before.source, !within_archive);
    if (status != 0)
        return status;
    if (within_archive)
        status = key_stream_open_source(&comparison->after, invocation, source, to)
                     ?: key_stream_advance(&comparison->after);
    else
        status = key_stream_open_cluster(&comparison->after, invocation, to);
    if (status == 0 && comparison->compares_modes)
        status = read_latest_modes(comparison, invocation);
    if (status != 0)
        return status;
    if (!comparison->before.item && !comparison->after.item)
        warning("%s", selection_explain_empty(invocation->arguments));
    return comparison_next(comparison);
}

int comparison_open_sorted(struct comparison *comparison, struct invocation *invocation,
                           struct sorter *before) {
    int status = key_stream_open_sorted(&comparison->before, invocation, before);

    if (status != 0)
        return status;
    status = key_stream_open_cluster(&comparison->after, invocation, (struct point){0});
    if (status == 0)
        status = read_latest_modes(comparison, invocation);
    return status != 0 ? status : comparison_next(comparison);
}

void comparison_close(struct comparison *comparison) {
    key_stream_close(&comparison->before);
    key_stream_close(&comparison->after);
    file_modes_deinit(&comparison->old_modes);
    file_modes_deinit(&comparison->new_modes);
}
