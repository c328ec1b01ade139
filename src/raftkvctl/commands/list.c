/* list: prints or counts the rows of a listing. */
#include <errno.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/limits.h"
#include "raftkvctl/commands/commands.h"
#include "raftkvctl/compare/file_modes.h"
#include "raftkvctl/compare/listing.h"
#include "raftkvctl/core/hints.h"
#include "raftkvctl/output/json.h"
#include "raftkvctl/output/spooled_stream.h"

static bool has_anchored_pattern(const struct word_list *patterns) {
    for (size_t i = 0; i < patterns->count; i++)
        if (*patterns->words[i] != '*')
            return true;
    return false;
}

/* Gives a hint if an empty result may come from a prefix that was meant as a pattern, or from a
 * pattern that was meant for a part of the key. */
static void hint_if_misread(struct invocation *invocation, struct bytes prefix) {
    if (prefix.size > 0 && prefix.data[prefix.size - 1] == '*')
        invocation->failure.advice = hint_for_prefix("list", (const char *)prefix.data);
    else if (has_anchored_pattern(&invocation->arguments->match) && isatty(STDERR_FILENO))
        invocation->failure.advice =
            xstrdup("raftkvctl: hint: A pattern must match the whole key, including the prefix. "
                    "To find a part of a key, use --match='*PART*'.\n");
}

static int count_rows(struct invocation *invocation, struct listing *listing) {
    uint64_t count = 0;

    do {
        int status;

        progress_count("counting", listing->passed, 0, "keys");
        status = listing_next(listing, 0);
        if (status != 0)
            return status;
        count += listing->request.count_only ? listing->page->list->count : listing->count;
    } while (!listing->has_ended);
    output_count(&invocation->output, count, listing->request.revision);
    if (count == 0)
        hint_if_misread(invocation, listing->prefix);
    return 0;
}

/* A list with values in JSON is an export, from which import must be able to restore the modes. */
struct exported_modes {
    struct bytes prefix;
    struct file_modes of_page;
};

static void exported_modes_deinit(struct exported_modes *modes) {
    file_modes_deinit(&modes->of_page);
}

static int read_modes_of_page(struct exported_modes *modes, const struct listing *listing) {
    const Raftkv__V1__ListResponse *page = listing->page->list;
    const bool reverse = listing->request.reverse;
    struct failure failure = {0};
    bool has_key = false;
    struct bytes first, last;
    int r;

    for (size_t i = 0; i < listing->count && !has_key; i++)
        has_key = listing->rows[i].item;
    if (!has_key)
        return 0;
    first = bytes_in(page->items[reverse ? page->n_items - 1 : 0]->key);
    last = bytes_in(page->items[reverse ? 0 : page->n_items - 1]->key);
    r = file_modes_read(&modes->of_page, listing->invocation, file_keys_between(first, last),
                        page->revision, &failure);
    return r != 0 ? fail_call(listing->invocation, r, NULL, &failure) : 0;
}

static void describe_mode(const void *data, struct bytes key, struct json_object *object) {
    const struct exported_modes *modes = data;

    if (is_mode_of_other_key(key, modes->prefix))
        json_add_boolean(object, "is_mode", true);
    else if (!is_below_file_modes_root(key))
        json_add_string(object, "mode", file_mode_text(file_modes_find(&modes->of_page, key)));
}

/* Finds out how a list continues whose limit was reached after `shown` rows of the current page.
 * Sets `next` to the key for --from= or, with --reverse, for --to=, unless no row is left. */
static int find_next(struct listing *listing, size_t shown, struct buffer *next) {
    const Raftkv__V1__ListResponse *page = listing->page->list;
    const bool reverse = listing->request.reverse;

    if (reverse)
        buffer_set(next, listing->rows[shown - 1].name);
    /* An older node does not name the next key, nor does any node over D-Bus. */
    if (!listing->has_ended && !listing_is_filtered(listing->invocation->arguments) &&
        (reverse || page->next.len > 0)) {
        if (!reverse)
            buffer_set(next, bytes_in(page->next));
        return 0;
    }
    for (; shown == listing->count && !listing->has_ended; shown = 0) {
        int status = listing_next(listing, 1);

        if (status != 0)
            return status;
    }
    if (shown == listing->count)
        next->size = 0;
    else if (!reverse)
        buffer_set(next, listing->rows[shown].name);
    return 0;
}

static int end_list(struct output_list *list, struct listing *listing, size_t shown) {
    _cleanup_(buffer_deinit) struct buffer next = BUFFER_NULL;
    const bool is_cut = shown < listing->count || !listing->has_ended;
    const int status = is_cut && (list->output->json || list->output->terminal)
                           ? find_next(listing, shown, &next)
                           : 0;
    const ProtobufCBinaryData key = bytes_field(next.data, next.size);

    output_list_end(list, listing->request.revision, key.len > 0 || status != 0,
                    key.len > 0 ? &key : NULL, listing->request.reverse ? "--to" : "--from");
    return status;
}

/* Returns about how much memory a table needs for the rows. A filtered page may have a single row,
 * so a table collects several pages, to align its columns. */
static size_t add_rows(struct output_list *list, const struct listing_row *rows, size_t count) {
    enum { ROW_OVERHEAD = 256 };
    size_t size = 0;

    for (const struct listing_row *row = rows; row < rows + count; row++) {
        if (row->item)
            output_list_key(list, row->item);
        else
            output_list_folder(list, row->name);
        size += ROW_OVERHEAD + row->name.size + (row->item ? row->item->value.len : 0);
    }
    return size;
}

/* Reads pages until the list or the limit ends. */
static int print_rows(struct invocation *invocation, struct listing *listing) {
    const struct arguments *arguments = invocation->arguments;
    _cleanup_(exported_modes_deinit) struct exported_modes modes = {
        .prefix = bytes_in(listing->request.prefix)};
    const bool is_export = arguments->json && !arguments->keys_only;
    const uint64_t limit = arguments->limit ?: UINT64_MAX;
    struct output_list list = {0};
    uint64_t listed = 0;
    size_t shown, unflushed = 0;

    do {
        int status;

        fflush(invocation->output.file); /* progress is not drawn in the middle of a line */
        progress_count("listing", listing->passed, 0, "keys");
        status = listing_next(listing, limit - listed);
        if (status == 0 && is_export)
            status = read_modes_of_page(&modes, listing);
        if (status != 0) {
            table_free(list.table);
            return status;
        }
        if (!list.output)
            output_list_begin(&list, &invocation->output, arguments->keys_only);
        list.describe = is_export ? describe_mode : NULL;
        list.data = &modes;
        shown = MIN(listing->count, limit - listed);
        unflushed += add_rows(&list, listing->rows, shown);
        if (unflushed >= LIST_BYTES_DEFAULT || !listing_is_filtered(arguments)) {
            output_list_flush(&list);
            unflushed = 0;
        }
        listed += shown;
    } while (!listing->has_ended && listed < limit);
    output_list_flush(&list);
    if (listed == 0)
        hint_if_misread(invocation, listing->prefix);
    return end_list(&list, listing, shown);
}

/* All pages have one revision, which the history must keep until the last page is read. So the list
 * does not wait for a slow reader of its output. */
int run_list(struct invocation *invocation, const struct arguments *arguments) {
    _cleanup_(listing_close) struct listing listing = {0};
    FILE *direct = invocation->output.file;
    int status = listing_open(&listing, invocation);

    if (status != 0)
        return status;
    if (arguments->count)
        return count_rows(invocation, &listing);
    invocation->output.file = spooled_stream_open(direct);
    status = print_rows(invocation, &listing);
    if (invocation->output.file != direct) {
        bool has_failed = ferror(invocation->output.file);

        if ((fclose(invocation->output.file) != 0 || has_failed) && status == 0)
            status = fail_local(invocation, "standard output: %s", strerror(errno));
    }
    invocation->output.file = direct;
    return status;
}
