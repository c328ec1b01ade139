/*
 * To find differences, this file merges two sorted streams of keys: the cluster's, and those of an
 * earlier revision or of another source.
 */
#include "raftkvctl/compare/comparison.h"

#include "raftkvctl/compare/selection.h"
#include "raftkvctl/core/point.h"

typedef Raftkv__V1__KeyValue KeyValue;

static int compare_fields(ProtobufCBinaryData a, ProtobufCBinaryData b) {
    return bytes_compare((struct bytes){a.data, a.len}, (struct bytes){b.data, b.len});
}

/* If an export gives no mode, the key keeps the one that it has, as after a put. */
static void keep_mode(struct comparison *comparison, struct bytes key) {
    const unsigned mode = file_modes_find(&comparison->new_modes, key);

    if (mode != 0)
        file_modes_add(&comparison->old_modes, key, mode);
}

/* Selects the lower of the two current keys, on the sides that have it. */
static void select_key(struct comparison *comparison) {
    const KeyValue *before = comparison->before.item, *after = comparison->after.item;
    int order = before && after ? compare_fields(before->key, after->key) : 0;

    comparison->old_item = order <= 0 ? before : NULL;
    comparison->new_item = order >= 0 ? after : NULL;
    if (comparison->new_item && comparison->new_item->lease == 0)
        comparison->new_without_lease++;
    if (comparison->old_item && comparison->before.lacks_mode)
        keep_mode(comparison, bytes_in(comparison->old_item->key));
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

static int open_in_cluster(struct key_stream *stream, struct file_modes *modes,
                           struct invocation *invocation, struct point point) {
    return key_stream_open_cluster(stream, invocation, point)
               ?: key_stream_read_modes(stream, modes);
}

static int open_with_source(struct comparison *comparison, struct invocation *invocation,
                            struct point from, struct point to) {
    struct key_source *source = &comparison->source;
    int status = key_source_open(source, invocation, invocation->arguments->source, from);
    const bool within_archive = source->kind == KEY_SOURCE_ARCHIVE && !point_is_empty(to);

    if (status == 0)
        status = key_source_read(source, &comparison->before, &comparison->old_modes, NULL, from);
    if (status == 0)
        status = key_source_show_origin(source, &comparison->before, !within_archive);
    if (status != 0)
        return status;
    return within_archive
               ? key_source_read(source, &comparison->after, &comparison->new_modes, NULL, to)
               : open_in_cluster(&comparison->after, &comparison->new_modes, invocation, to);
}

int comparison_open(struct comparison *comparison, struct invocation *invocation, struct point from,
                    struct point to) {
    const struct arguments *arguments = invocation->arguments;
    int status;

    if (arguments->source || arguments->source_cluster)
        status = open_with_source(comparison, invocation, from, to);
    else
        status = open_in_cluster(&comparison->before, &comparison->old_modes, invocation, from)
                     ?: open_in_cluster(&comparison->after, &comparison->new_modes, invocation, to);
    if (status != 0)
        return status;
    if (!comparison->before.item && comparison->after.item && comparison_is_of_copy(comparison))
        warning("The source has none of the selected keys.");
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
    key_source_close(&comparison->source);
    file_modes_deinit(&comparison->old_modes);
    file_modes_deinit(&comparison->new_modes);
}
