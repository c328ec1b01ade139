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
    return file_modes_find(&comparison->old_modes, key) ==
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

/* Opens one side in the cluster. The modes are read after the first keys, so that a mode of the
 * latest state is never older than its key. */
static int open_in_cluster(struct key_stream *stream, struct file_modes *modes,
                           struct invocation *invocation, struct point point) {
    const struct bytes start = selection_prefix(invocation->arguments);
    const struct file_keys keys = selection_key(invocation->arguments)
                                      ? file_keys_between(start, start)
                                      : (struct file_keys){.prefix = start};
    struct failure failure = {0};
    int r, status = key_stream_open_cluster(stream, invocation, point);

    if (status != 0)
        return status;
    invocation_restart_timeout(invocation);
    r = file_modes_read(modes, invocation, keys, stream->is_latest ? 0 : stream->revision,
                        &failure);
    return r != 0 ? fail_call(invocation, r, NULL, &failure) : 0;
}

/* Opens one side in the backup or archive of --source=. */
static int open_in_source(struct key_stream *stream, struct file_modes *modes,
                          struct invocation *invocation, struct point point) {
    const struct snapshot_record *first;
    struct failure failure = {0};
    int r,
        status = key_stream_open_source(stream, invocation, invocation->arguments->source, point);

    if (status != 0)
        return status;
    r = file_modes_read_saved(modes, &stream->source.keys, &first, &failure);
    if (r != 0 && r != ERROR_NOT_FOUND)
        return fail_file(invocation, stream->path, r, &failure);
    backup_keys_rewind(&stream->source.keys);
    return key_stream_advance(stream);
}

int comparison_open(struct comparison *comparison, struct invocation *invocation, struct point from,
                    struct point to) {
    const char *source = invocation->arguments->source;
    int status =
        source ? open_in_source(&comparison->before, &comparison->old_modes, invocation, from)
               : open_in_cluster(&comparison->before, &comparison->old_modes, invocation, from);
    bool within_archive =
        comparison->before.source.kind == BACKUP_SOURCE_ARCHIVE && !point_is_empty(to);

    if (status == 0 && source)
        status = point_show_origin(invocation, &comparison->before.source, !within_archive);
    if (status != 0)
        return status;
    status = within_archive
                 ? open_in_source(&comparison->after, &comparison->new_modes, invocation, to)
                 : open_in_cluster(&comparison->after, &comparison->new_modes, invocation, to);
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
    status =
        open_in_cluster(&comparison->after, &comparison->new_modes, invocation, (struct point){0});
    return status != 0 ? status : comparison_next(comparison);
}

void comparison_close(struct comparison *comparison) {
    key_stream_close(&comparison->before);
    key_stream_close(&comparison->after);
    file_modes_deinit(&comparison->old_modes);
    file_modes_deinit(&comparison->new_modes);
}
