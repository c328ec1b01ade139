#include "raftkvctl/output/output_changes.h"

#include <inttypes.h>

#include "base/file_modes_root.h"
#include "base/utf8.h"
#include "proto/bytes.h"
#include "raftkvctl/output/cluster_name.h"
#include "raftkvctl/output/json.h"
#include "raftkvctl/output/suggestion.h"
#include "raftkvctl/output/text.h"
#include "raftkvctl/output/unified.h"

typedef Raftkv__V1__KeyValue KeyValue;

/* ---- differences ---- */

static struct bytes value_of(const KeyValue *item) {
    return item ? (struct bytes){item->value.data, item->value.len} : (struct bytes){0};
}

static void print_header(const struct output *output, const char *sign, const char *key,
                         const KeyValue *item, const char *cluster) {
    fprintf(output->file, "%s%s %s\t", output->color ? "\033[1m" : "", sign, key);
    if (cluster)
        fprintf(output->file, "%s, ", cluster);
    if (item && item->modify_revision > 0)
        fprintf(output->file, "revision %" PRIu64, item->modify_revision);
    else
        fputs(item ? "file" : "absent", output->file);
    if (item && item->lease > 0)
        fprintf(output->file, ", lease %" PRIu64, item->lease);
    fputs(output->color ? "\033[0m\n" : "\n", output->file);
}

static void print_values(const struct output *output, struct bytes before, struct bytes after) {
    if (bytes_compare(before, after) == 0)
        return;
    if (utf8_is_text(before.data, before.size) && utf8_is_text(after.data, after.size))
        unified_print(output, before, after);
    else
        fprintf(output->file, "Binary values differ (%zu and %zu bytes)\n", before.size,
                after.size);
}

void output_mode_change(const struct output *output, struct compared_key old,
                        struct compared_key new) {
    _cleanup_free_ char *name = NULL;

    if (!old.item || !new.item || old.mode == new.mode)
        return;
    name = text_escape(old.item->key.data, old.item->key.len);
    fprintf(output->file, "Mode of %s changes from %s to %s\n", name, file_mode_text(old.mode),
            file_mode_text(new.mode));
}

static struct json_object *json_side(struct compared_key side, bool with_value, bool with_mode) {
    struct json_object *object = side.item ? json_item(side.item, with_value) : NULL;

    if (object && with_mode)
        json_add_string(object, "mode", file_mode_text(side.mode));
    return object;
}

void output_difference(struct output_changes *changes, struct compared_key old,
                       struct compared_key new, bool keys_only) {
    const struct output *output = changes->output;
    const KeyValue *before = old.item, *after = new.item;
    const bool with_mode = (old.mode | new.mode) != 0;
    const ProtobufCBinaryData *key = before ? &before->key : &after->key;
    const char *change = !before ? "added" : after ? "changed" : "deleted";
    _cleanup_free_ char *name = text_escape(key->data, key->len);

    if (output->json) {
        struct json_object *object = json_object_new_object();

        json_add_bytes(object, "key", key);
        json_add_string(object, "change", change);
        json_object_object_add(object, "old", json_side(old, !keys_only, with_mode));
        json_object_object_add(object, "new", json_side(new, !keys_only, with_mode));
        json_array_print(output, &changes->array, "differences", object);
    } else if (keys_only) {
        fprintf(output->file, "%s\t%s\n", change, name);
    } else {
        output_mode_change(output, old, new);
        print_header(output, "---", name, before, changes->source_cluster);
        print_header(output, "+++", name, after, changes->source_cluster ? cluster_name() : NULL);
        print_values(output, value_of(before), value_of(after));
    }
}

void output_differences_end(struct output_changes *changes, uint64_t from, uint64_t to) {
    if (!changes->output->json)
        return;
    json_array_print(changes->output, &changes->array, "differences", NULL);
    fprintf(changes->output->file,
            " ], \"from_revision\": %" PRIu64 ", \"to_revision\": %" PRIu64 " }\n", from, to);
}

/* ---- actions ---- */

static const struct {
    const char *name, *reason, *explanation;
} actions[ACTION_COUNT] = {
    [ACTION_RESTORE] = {.name = "restore"},
    [ACTION_CREATE] = {.name = "create"},
    [ACTION_OVERWRITE] = {.name = "overwrite"},
    [ACTION_DELETE] = {.name = "delete"},
    [ACTION_REWRITE] = {.name = "rewrite"},
    [ACTION_KEEP] = {.name = "keep"},
    [ACTION_SKIP_LEASE] = {"skip", "lease", "its lease has ended or is another user's"},
    [ACTION_SKIP_CHANGED] = {"skip", "changed", "it was written after the preview"},
};

static void print_element(struct output_changes *changes, struct json_object *object) {
    json_array_print(changes->output, &changes->array, changes->dry_run ? "actions" : "skipped",
                     object);
}

void output_action(struct output_changes *changes, enum key_action action, struct bytes key) {
    const ProtobufCBinaryData field = bytes_field(key.data, key.size);
    struct json_object *object;

    if (!changes->output->json) {
        _cleanup_free_ char *name = text_escape(key.data, key.size);

        fprintf(changes->output->file, "%-9s  %s", actions[action].name, name);
        if (action == ACTION_SKIP_LEASE && changes->foreign)
            fputs("  (its lease is from another cluster and cannot be used here)",
                  changes->output->file);
        else if (action == ACTION_SKIP_LEASE && changes->keeps_leased)
            fputs("  (the key has a lease)", changes->output->file);
        else if (actions[action].explanation)
            fprintf(changes->output->file, "  (%s)", actions[action].explanation);
        fputc('\n', changes->output->file);
        return;
    }
    object = json_object_new_object();
    json_add_bytes(object, "key", &field);
    json_add_string(object, "action", actions[action].name);
    if (actions[action].reason)
        json_add_string(object, "reason", actions[action].reason);
    print_element(changes, object);
}

static const char *keys_word(uint64_t count) {
    return count == 1 ? "key" : "keys";
}

char *action_counts_describe(const struct action_counts *counts) {
    char *text = NULL;

    for (int i = 0; i < ACTION_COUNT; i++) {
        _cleanup_free_ char *before = NULL;

        if (counts->of[i] == 0)
            continue;
        before = text;
        text = before ? xasprintf("%s, %" PRIu64 " to %s", before, counts->of[i], actions[i].name)
                      : xasprintf("%" PRIu64 " %s to %s", counts->of[i], keys_word(counts->of[i]),
                                  actions[i].name);
    }
    return text ?: xstrdup("nothing to do");
}

void output_dry_run_end(struct output_changes *changes, const struct action_counts *counts) {
    const struct output *output = changes->output;
    struct json_object *object;

    if (!output->json) {
        _cleanup_free_ char *text = action_counts_describe(counts);

        fprintf(output->file, "dry run: %s\n", text);
        return;
    }
    object = json_object_new_object();
    /* Leave out ACTION_SKIP_CHANGED, because a dry run cannot find such keys. */
    for (int i = 0; i < ACTION_SKIP_CHANGED; i++)
        if (i != ACTION_REWRITE || counts->of[i] > 0)
            json_add_number(object, actions[i].name, counts->of[i]);
    print_element(changes, NULL);
    fputs(" ], \"counts\": ", output->file);
    json_print_part(output, object);
    fputs(" }\n", output->file);
}

char *revert_suggest(const char *selection, uint64_t revision) {
    _cleanup_free_ char *head = xasprintf("revert --to=%" PRIu64, revision);

    return suggestion(head, selection);
}

char *revert_undo_describe(const char *selection, uint64_t revision) {
    _cleanup_free_ char *command = revert_suggest(selection, revision);

    return xasprintf(
        "To undo this: %s\n"
        "That also takes back all other writes to the selected keys after revision %" PRIu64 ".\n",
        command, revision);
}

void output_revert_end(struct output_changes *changes, const struct revert_result *result) {
    const uint64_t *done = result->done.of;
    uint64_t written =
        done[ACTION_RESTORE] + done[ACTION_CREATE] + done[ACTION_OVERWRITE] + done[ACTION_DELETE];
    uint64_t skipped = done[ACTION_SKIP_LEASE] + done[ACTION_SKIP_CHANGED];
    FILE *file = changes->output->file;

    if (changes->output->json) {
        print_element(changes, NULL);
        fputs(" ]", file);
        if (changes->pushes)
            fprintf(file, ", \"created\": %" PRIu64, done[ACTION_CREATE]);
        fprintf(file,
                ", \"restored\": %" PRIu64 ", \"overwritten\": %" PRIu64 ", \"deleted\": %" PRIu64
                ", \"to_revision\": %" PRIu64 ", \"preview_revision\": %" PRIu64
                ", \"undo_revision\": %" PRIu64 ", \"finished\": %s }\n",
                done[ACTION_RESTORE], done[ACTION_OVERWRITE], done[ACTION_DELETE],
                result->to_revision, result->preview_revision, result->undo_revision,
                result->finished ? "true" : "false");
        return;
    }
    if (!result->finished)
        return;
    fprintf(file, "%s %" PRIu64 " %s", changes->pushes ? "pushed" : "reverted", written,
            keys_word(written));
    if (skipped > 0)
        fprintf(file, ", skipped %" PRIu64, skipped);
    if (changes->pushes && written > 0)
        fprintf(file, ", revision %" PRIu64, result->to_revision);
    fputc('\n', file);
    if (result->undo_revision > 0) {
        _cleanup_free_ char *undo = revert_undo_describe(result->selection, result->undo_revision);

        fputs(undo, file);
    }
}
