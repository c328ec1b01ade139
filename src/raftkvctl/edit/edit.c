/*
 * An edit is a loop over these steps, each of which returns the next one:
 *
 * 1. run_editor() lets the user change the draft, and reads the value from it.
 * 2. review() asks before a value is written that is probably a mistake.
 * 3. write_value() writes it, on condition that the key is still as the user has seen it.
 * 4. If that condition fails, catch_up() reads the key again, and merges the other change.
 *
 * The draft is on disk all the time, and is removed only when it has nothing that the key lacks. So
 * no error or signal can lose it. Without a terminal, the answer to every question is to quit.
 */
#include "raftkvctl/edit/edit.h"

#include <ctype.h>
#include <inttypes.h>
#include <signal.h>
#include <unistd.h>

#include "base/limits.h"
#include "base/shell.h"
#include "base/escape.h"
#include "raftkvctl/bulk/batch.h"
#include "raftkvctl/bulk/interruption.h"
#include "raftkvctl/compare/file_modes.h"
#include "raftkvctl/edit/draft.h"
#include "raftkvctl/edit/editor.h"
#include "raftkvctl/edit/json_syntax.h"
#include "raftkvctl/output/cluster_name.h"
#include "raftkvctl/output/json.h"
#include "raftkvctl/output/output_changes.h"
#include "raftkvctl/output/suggestion.h"
#include "raftkvctl/output/unified.h"

#define UNMERGED_SUFFIX ".yours"

/* How often a write is repeated without asking, because others keep writing the same value. */
enum { CATCH_UPS_MAX = 20 };

enum step { STEP_EDIT, STEP_REVIEW, STEP_WRITE, STEP_CATCH_UP, STEP_DONE, STEP_QUIT };

/* The key at one revision. */
struct version {
    Response *response;
    const Raftkv__V1__KeyValue *item; /* NULL if the key does not exist */
    unsigned mode;
};

struct edit {
    struct invocation *invocation;
    const char *key;
    struct draft draft;

    struct version base; /* the last existing version that the user has seen */
    bool is_deleted;     /* the user has seen that the key was deleted since */
    struct buffer value; /* the user's */
    bool has_value;      /* false if the draft could not be read */
    struct buffer merge; /* the result of the last merge */
    bool has_merged;
    unsigned catch_ups;

    int status; /* the exit status if the user quits */
    int signal; /* it has ended the editor */
};

static void version_deinit(struct version *version) {
    response_free(&version->response);
}

static void edit_deinit(struct edit *edit) {
    draft_deinit(&edit->draft);
    version_deinit(&edit->base);
    buffer_deinit(&edit->value);
    buffer_deinit(&edit->merge);
}

static struct bytes base_value(const struct edit *edit) {
    return bytes_in(edit->base.item->value);
}

static bool value_is(const struct edit *edit, struct bytes other) {
    return bytes_compare(buffer_bytes(&edit->value), other) == 0;
}

/* Returns an exit status. */
static int read_version(const struct edit *edit, struct version *ret) {
    struct invocation *invocation = edit->invocation;
    const struct bytes key = text_bytes(edit->key);
    _cleanup_(file_modes_deinit) struct file_modes modes = {0};
    Raftkv__V1__GetRequest get = RAFTKV__V1__GET_REQUEST__INIT;
    struct failure failure = {0};
    int r;

    get.key = bytes_field_of(edit->key);
    r = invocation_try(invocation, REQUEST_OF(GET, get, &get), &ret->response, &failure);
    if (r == 0 && response_code(ret->response) == ERROR_NOT_FOUND)
        return 0;
    r = fail_call(invocation, r, ret->response, &failure);
    if (r != 0)
        return r;
    ret->item = ret->response->get->item;
    r = file_modes_read(&modes, invocation, file_keys_between(key, key),
                        ret->response->get->revision, &failure);
    ret->mode = file_modes_find(&modes, key);
    return fail_call(invocation, r, NULL, &failure);
}

/* ---- questions ---- */

static bool has_terminal(void) {
    return isatty(STDIN_FILENO) && isatty(STDERR_FILENO);
}

/* Returns the first character of the next line, in lower case, or EOF. */
static int read_answer(void) {
    int first = getchar();

    for (int next = first; next != '\n' && next != EOF;)
        next = getchar();
    return tolower(first);
}

/* Prints the recorded failure, whose exit status is `status`, and asks how to go on. `writing` is
 * the choice that writes the value, starting with "[w]", or NULL if there is none. */
static enum step ask(struct edit *edit, int status, const char *writing) {
    edit->status = status;
    progress_end();
    if (!has_terminal())
        return STEP_QUIT;
    command_failure_print(&edit->invocation->failure, stderr);
    for (;;) {
        int answer;

        if (cluster_name())
            fprintf(stderr, "Cluster: %s. ", cluster_name());
        fprintf(stderr, "[e]dit, %s%sor [q]uit and keep the file? ", writing ?: "",
                writing ? ", " : "");
        answer = read_answer();
        if (answer == EOF)
            fputc('\n', stderr);
        if (answer == EOF || answer == 'q')
            return STEP_QUIT;
        if (answer == 'e')
            return STEP_EDIT;
        if (answer == 'w' && writing)
            return STEP_WRITE;
    }
}

/* The exit status of these doubts is that of a conflict if a merge has caused them. */
static enum step ask_about_value(struct edit *edit, const char *doubt, const char *writing) {
    const enum error_code code = edit->has_merged ? ERROR_COMPARE_FAILED : ERROR_INVALID_ARGUMENT;

    return ask(edit, fail_status(edit->invocation, error_exit_status(code), "%s", doubt), writing);
}

/* ---- steps ---- */

static enum step finish(struct edit *edit, uint64_t revision, bool changed) {
    struct json_object *result = json_object_new_object();

    json_add_number(result, "revision", revision);
    json_add_boolean(result, "changed", changed);
    json_print_or_text(&edit->invocation->output, result, "%srevision %" PRIu64 "\n",
                       changed ? "" : "unchanged since ", revision);
    return STEP_DONE;
}

static enum step run_editor(struct edit *edit) {
    struct failure of_editor = {0}, of_draft = {0};
    int r;

    progress_end();
    if (edit->draft.is_escaped)
        notice(
            "The value is not text, so the editor shows it with escapes such as \\x00 and \\\\.");
    r = editor_run(edit->draft.path, &edit->signal, &of_editor);
    edit->has_value = draft_read(&edit->draft, &edit->value, &of_draft) == 0;
    if (r < 0) {
        edit->status = fail_local(edit->invocation, "%s", of_editor.message);
        return STEP_QUIT;
    }
    if (edit->has_value)
        return STEP_REVIEW;
    return ask(
        edit,
        fail_status(edit->invocation, error_exit_status(of_draft.code), "%s", of_draft.message),
        NULL);
}

static enum step review(struct edit *edit) {
    const struct bytes value = buffer_bytes(&edit->value);
    _cleanup_free_ char *doubt = NULL;
    size_t line;

    /* An earlier write with an unknown outcome may have changed the key. */
    if (value_is(edit, base_value(edit)) && !edit->is_deleted && !edit->invocation->has_written)
        return finish(edit, edit->base.item->modify_revision, false);
    if (value.size > VALUE_SIZE_MAX)
        return ask(edit,
                   fail_status(edit->invocation, error_exit_status(ERROR_TOO_LARGE),
                               "The value has %zu bytes; the limit is %d.", value.size,
                               VALUE_SIZE_MAX),
                   NULL);
    if (edit->has_merged && unified_has_markers(value))
        return ask_about_value(edit,
                               "The changes overlap. The text has both versions, between the lines "
                               "\"<<<<<<< yours\" and \">>>>>>> theirs\".",
                               "[w]rite it with those lines");
    if (value.size == 0)
        return ask_about_value(edit, "The new value is empty.", "[w]rite it anyway");
    line = json_syntax_find_error(base_value(edit)) == 0 ? json_syntax_find_error(value) : 0;
    if (line > 0) {
        doubt = xasprintf("The old value is JSON, but the new one is not: see line %zu.", line);
        return ask_about_value(edit, doubt, "[w]rite it anyway");
    }
    if (edit->has_merged && value_is(edit, buffer_bytes(&edit->merge)))
        return ask_about_value(edit, "The changes do not overlap, so the text now has both.",
                               "[w]rite it");
    return edit->is_deleted ? STEP_CATCH_UP : STEP_WRITE;
}

static enum step ask_after_error(struct edit *edit, int status) {
    return ask(edit, status, "try to [w]rite again");
}

/* The key's mode was deleted with it. Without that mode, a private file would become public. */
static enum step create_again(struct edit *edit) {
    struct batch *batch = batch_new(edit->invocation, true);
    struct batch_item item = {.key = text_bytes(edit->key), .value = buffer_bytes(&edit->value)};
    enum batch_outcome outcome;
    uint64_t revision;
    int status;

    batch_item_set_mode(&item, edit->base.mode);
    batch_append(batch, &item);
    status = batch_write(batch);
    edit->invocation->has_written |= batch->outcome_unknown;
    outcome = batch->items[0].outcome;
    revision = batch->revision;
    batch_free(batch);
    if (status != 0)
        return ask_after_error(edit, status);
    return outcome == BATCH_WRITTEN ? finish(edit, revision, true) : STEP_CATCH_UP;
}

/* A put leaves the key's mode alone. */
static enum step write_value(struct edit *edit) {
    struct writes writes = {.invocation = edit->invocation, .is_single = true};
    Raftkv__V1__PutRequest put = RAFTKV__V1__PUT_REQUEST__INIT;
    Raftkv__V1__Compare unchanged = RAFTKV__V1__COMPARE__INIT;
    _cleanup_(response_free) Response *response = NULL;
    struct failure failure = {0};
    int r;

    /* A key that had a lease is never created again: its put below fails the condition. */
    if (edit->is_deleted && edit->base.item->lease == 0)
        return create_again(edit);
    unchanged.target_case = RAFTKV__V1__COMPARE__TARGET_MODIFY_REVISION;
    unchanged.modify_revision = edit->base.item->modify_revision;
    put.key = bytes_field_of(edit->key);
    put.value = bytes_field(edit->value.data, edit->value.size);
    put.only_if = &unchanged;
    put.ignore_lease = edit->base.item->lease != 0;
    r = writes_try(&writes, REQUEST_OF(PUT, put, &put), &response, &failure);
    writes_end(&writes);
    if (r == 0 && !response->error)
        return finish(edit, response->put->revision, true);
    if (r == 0 && response_code(response) == ERROR_COMPARE_FAILED)
        return STEP_CATCH_UP;
    edit->invocation->has_written |=
        r == 0 ? response->error->outcome_unknown : failure.outcome_unknown;
    return ask_after_error(edit, fail_call(edit->invocation, r, response, &failure));
}

static enum step ask_after_delete(struct edit *edit) {
    const bool had_lease = edit->base.item->lease != 0;

    edit->is_deleted = true;
    return ask(edit,
               fail_status(edit->invocation, error_exit_status(ERROR_COMPARE_FAILED), "%s",
                           had_lease ? "The key has expired or has been deleted meanwhile."
                                     : "The key has been deleted meanwhile."),
               had_lease ? NULL : "[w]rite it anyway");
}

static void show_other_change(const struct edit *edit, const struct version *theirs) {
    const struct output errors = {.file = stderr};
    struct output output = edit->invocation->output;
    struct output_changes changes = {.output = output.terminal && !output.json ? &output : &errors};

    progress_end();
    notice("Somebody else has written the key meanwhile:");
    output_difference(&changes, (struct compared_key){edit->base.item, edit->base.mode},
                      (struct compared_key){theirs->item, theirs->mode}, false);
    fflush(changes.output->file);
}

/* Replaces the value and the draft with the merge, and keeps the user's own version beside it. */
static int merge(struct edit *edit, const struct version *theirs) {
    struct failure failure = {0};

    edit->merge.size = 0;
    unified_merge(base_value(edit), buffer_bytes(&edit->value), bytes_in(theirs->item->value),
                  &edit->merge);
    if (draft_save(&edit->draft, UNMERGED_SUFFIX, buffer_bytes(&edit->value), &failure) < 0 ||
        draft_write(&edit->draft, buffer_bytes(&edit->merge), &failure) < 0)
        return fail_local(edit->invocation, "%s", failure.message);
    buffer_set(&edit->value, buffer_bytes(&edit->merge));
    edit->has_merged = true;
    return 0;
}

static enum step catch_up(struct edit *edit) {
    _cleanup_(version_deinit) struct version theirs = {0};
    int status = read_version(edit, &theirs);
    bool differs;

    if (status != 0)
        return ask_after_error(edit, status);
    if (!theirs.item)
        return ask_after_delete(edit);
    /* An earlier attempt with an unknown outcome has taken effect, or somebody had the same idea.
     */
    if (value_is(edit, bytes_in(theirs.item->value)))
        return finish(edit, theirs.item->modify_revision, true);
    differs = bytes_compare(base_value(edit), bytes_in(theirs.item->value)) != 0;
    if (differs) {
        show_other_change(edit, &theirs);
        status = merge(edit, &theirs);
        if (status != 0)
            return ask_after_error(edit, status);
    }
    version_deinit(&edit->base);
    edit->base = theirs;
    theirs = (struct version){0};
    edit->is_deleted = false;
    if (differs)
        return STEP_REVIEW;
    /* Only the lease or the mode is new, as after a repeated "put --ttl". */
    if (++edit->catch_ups % CATCH_UPS_MAX != 0)
        return STEP_WRITE;
    return ask_after_error(edit,
                           fail_status(edit->invocation, error_exit_status(ERROR_COMPARE_FAILED),
                                       "Another client keeps writing the old value."));
}

/* ---- the end ---- */

/* Returns the command that writes the file, with the conditions and the lease of this edit. */
static char *suggest_put(const struct edit *edit) {
    const Raftkv__V1__KeyValue *item = edit->base.item;
    _cleanup_free_ char *path = shell_word(edit->draft.path), *head = NULL, *lease = NULL;

    if (item->lease != 0)
        lease = edit->is_deleted ? xstrdup(" --ttl=SECONDS")
                                 : xasprintf(" --lease=%" PRIu64, item->lease);
    head = edit->is_deleted ? xasprintf("put --file=%s --if-absent%s", path, lease ?: "")
                            : xasprintf("put --file=%s --if-revision=%" PRIu64 "%s", path,
                                        item->modify_revision, lease ?: "");
    return suggestion_with(head, edit->key);
}

static void explain_how_to_write(const struct edit *edit) {
    _cleanup_free_ char *head = NULL, *command = NULL;

    if (edit->is_deleted && edit->base.mode != 0) {
        head = xasprintf("revert --to=%" PRIu64, edit->base.response->get->revision);
        command = suggestion_with(head, edit->key);
        fprintf(stderr, "To bring the key back with its mode %s, run: %s\n",
                file_mode_text(edit->base.mode), command);
    } else {
        command = suggest_put(edit);
        fprintf(stderr, "When the file is right, write it with: %s\n", command);
    }
}

/* Keeps the draft, unless it has none of the user's work. */
static void quit(struct edit *edit) {
    const bool is_untouched = edit->has_value && !edit->is_deleted &&
                              !edit->invocation->has_written && value_is(edit, base_value(edit));
    struct failure ignored;

    command_failure_print(&edit->invocation->failure, stderr);
    if (is_untouched && !draft_has_other_files(&edit->draft)) {
        draft_remove(&edit->draft);
        fputs("Nothing was written.\n", stderr);
        return;
    }
    if (is_untouched) {
        fprintf(stderr, "Nothing was written. The editor may have saved your text in %s\n",
                edit->draft.directory);
        return;
    }
    fprintf(stderr, "%sYour text is kept in %s\n",
            edit->invocation->has_written ? "" : "Nothing was written. ", edit->draft.path);
    if (edit->has_merged)
        fprintf(stderr, "Your version from before the merge is in %s" UNMERGED_SUFFIX "\n",
                edit->draft.path);
    if (edit->has_value && draft_save(&edit->draft, "", buffer_bytes(&edit->value), &ignored) == 0)
        explain_how_to_write(edit);
}

static int fail_missing(struct edit *edit) {
    _cleanup_free_ char *key = escape_excerpt(text_bytes(edit->key));

    return fail_code(edit->invocation, ERROR_NOT_FOUND,
                     "There is no key %s. To create one, use \"raftkvctl put\".", key);
}

/* Returns an exit status. */
static int begin(struct edit *edit) {
    struct failure failure = {0};
    int status;

    if (!editor_is_chosen() && !has_terminal())
        return fail_usage(edit->invocation,
                          "edit needs a terminal, or an editor in $VISUAL or $EDITOR that works "
                          "without one.");
    status = read_version(edit, &edit->base);
    if (status != 0)
        return status;
    if (!edit->base.item)
        return fail_missing(edit);
    if (draft_open(&edit->draft, text_bytes(edit->key), &failure) < 0)
        return fail_local(edit->invocation, "%s", failure.message);
    interruption_set("Your text is kept in %s\n", edit->draft.path);
    interruption_catch_signals("edit");
    if (draft_write(&edit->draft, base_value(edit), &failure) == 0)
        return 0;
    draft_remove(&edit->draft);
    return fail_local(edit->invocation, "%s", failure.message);
}

int run_edit(struct invocation *invocation, const struct arguments *arguments) {
    static enum step (*const steps[])(struct edit *) = {
        [STEP_EDIT] = run_editor,
        [STEP_REVIEW] = review,
        [STEP_WRITE] = write_value,
        [STEP_CATCH_UP] = catch_up,
    };
    _cleanup_(edit_deinit) struct edit edit = {.invocation = invocation,
                                               .key = arguments->positional[0]};
    enum step step = STEP_EDIT;
    int status = begin(&edit);

    if (status != 0)
        return status;
    while (step != STEP_DONE && step != STEP_QUIT)
        step = steps[step](&edit);
    if (step == STEP_DONE) {
        interruption_set("The key has your text.\n");
        draft_remove(&edit.draft);
        return 0;
    }
    quit(&edit);
    if (edit.signal != 0) {
        signal(edit.signal, SIG_DFL);
        raise(edit.signal);
    }
    return edit.status;
}
