/*
 * Prints what diff finds, and what revert and import do to keys. Each result is printed key by key,
 * so that memory does not grow with it. The JSON documents are:
 *
 * - For diff: {"differences": [DIFFERENCE...], "from_revision", "to_revision"}. A DIFFERENCE has
 *   "key", "change" ("added", "deleted" or "changed"), "old" and "new". The last two are items as
 *   get prints them, or null. They have a "mode" if either is private or executable.
 * - For revert: {"skipped": [SKIPPED...], "restored", "overwritten", "deleted", "to_revision",
 *   "preview_revision", "undo_revision", "finished"}. A SKIPPED has "key", "action" ("skip") and
 *   "reason" ("lease" or "changed"). "undo_revision" is 0 if nothing was written.
 * - For revert --dry-run and import --dry-run: {"actions": [{"key", "action"}...], "counts":
 *   {ACTION: number}}. The action of a skipped key also has a "reason".
 */
#pragma once

#include "raftkvctl/output/output.h"

/* The state of a result that is being printed. Set `output` and the flags, and zero the rest. */
struct output_changes {
    const struct output *output;
    bool dry_run; /* for revert and import */
    /* The revert takes its keys from a backup or archive of another cluster. */
    bool foreign;
    bool pushes;                /* the command is push, whose JSON result also has "created" */
    bool keeps_leased;          /* the command changes no key that has a lease */
    const char *source_cluster; /* for diff: the other cluster, which has the old side; or NULL */
    struct json_array array;
};

/* One side of a difference. */
struct compared_key {
    const Raftkv__V1__KeyValue *item; /* NULL if the key does not exist on this side */
    unsigned mode;                    /* see base/file_modes_root.h */
};

/* Prints how one key differs. */
void output_difference(struct output_changes *changes, struct compared_key old,
                       struct compared_key new, bool keys_only);
/* Prints a line if the key exists on both sides, with different modes. */
void output_mode_change(const struct output *output, struct compared_key old,
                        struct compared_key new);
void output_differences_end(struct output_changes *changes, uint64_t from, uint64_t to);

enum key_action {
    ACTION_RESTORE,
    ACTION_CREATE,
    ACTION_OVERWRITE,
    ACTION_DELETE,
    ACTION_REWRITE, /* writes the value that the key already has; only import does that */
    ACTION_KEEP,
    ACTION_SKIP_LEASE,
    ACTION_SKIP_CHANGED,
    ACTION_COUNT,
};

struct action_counts {
    uint64_t of[ACTION_COUNT];
};

void output_action(struct output_changes *changes, enum key_action action, struct bytes key);
/* Summarizes the counts, such as "2 keys to restore, 1 to delete". Returns a malloc'd string. */
char *action_counts_describe(const struct action_counts *counts);
void output_dry_run_end(struct output_changes *changes, const struct action_counts *counts);

struct revert_result {
    struct action_counts done;
    uint64_t to_revision, preview_revision, undo_revision;
    /* The shell-quoted arguments that select the keys, for printing the undo command. */
    const char *selection;
    bool finished;
};

/* The lines that say how to undo a revert of the selected keys. Returns a malloc'd string. */
char *revert_undo_describe(const char *selection, uint64_t revision);
/* Returns only the command, malloc'd. */
char *revert_suggest(const char *selection, uint64_t revision);
void output_revert_end(struct output_changes *changes, const struct revert_result *result);
