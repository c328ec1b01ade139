#include "raftkvctl/compare/listing.h"

#include <sys/param.h>

#include "base/limits.h"
#include "raftkvctl/compare/selection.h"

enum {
    PATTERNS_MAX = 256,
    /* Reading the smallest page takes about as long as one more request. */
    SMALLEST_PAGE_ITEMS = 128,
    ITEM_COST = 256, /* an item costs as much as this many bytes, in addition to its own */
    SMALLEST_PAGE_BYTES = SMALLEST_PAGE_ITEMS * ITEM_COST,
    SCALE_MAX = 64,
    /* A large folder is probably followed by others, so the next pages have only one key. They do
     * not show the size of their folders, so an ordinary page checks that again. */
    PROBES_MAX = 7,
};

bool listing_is_filtered(const struct arguments *arguments) {
    return arguments->match.count + arguments->exclude.count > 0 || arguments->list_depth > 0;
}

static bool has_long_pattern(const struct word_list *patterns) {
    for (size_t i = 0; i < patterns->count; i++)
        if (strlen(patterns->words[i]) > KEY_SIZE_MAX)
            return true;
    return false;
}

static int check_limits(struct invocation *invocation, const struct arguments *arguments) {
    if (arguments->list_depth > KEY_SIZE_MAX)
        return fail_usage(invocation, "--depth must be from 1 to %d.", KEY_SIZE_MAX);
    if (arguments->match.count + arguments->exclude.count > PATTERNS_MAX)
        return fail_usage(invocation, "--match and --exclude can be given up to %d times together.",
                          PATTERNS_MAX);
    if (has_long_pattern(&arguments->match) || has_long_pattern(&arguments->exclude))
        return fail_usage(invocation, "A pattern of --match or --exclude can have up to %d bytes.",
                          KEY_SIZE_MAX);
    return 0;
}

static bool is_below(struct bytes key, struct bytes prefix) {
    return key.size >= prefix.size &&
           bytes_compare((struct bytes){key.data, prefix.size}, prefix) == 0;
}

/* A node refuses a request whose range can hold no key. */
static bool can_hold_key(struct bytes prefix, struct bytes from, struct bytes to) {
    if (to.size > 0 && (bytes_compare(to, prefix) <= 0 || bytes_compare(to, from) <= 0))
        return false;
    return bytes_compare(from, prefix) <= 0 || is_below(from, prefix);
}

int listing_open(struct listing *listing, struct invocation *invocation) {
    const struct arguments *arguments = invocation->arguments;
    const struct bytes prefix = text_bytes(arguments->prefix ?: arguments->positional[0] ?: "");
    const struct bytes of_patterns = selection_start_of_patterns(arguments);
    const bool is_filtered = listing_is_filtered(arguments);
    Raftkv__V1__ListRequest *request = &listing->request;

    *listing = (struct listing){.invocation = invocation, .prefix = prefix, .scale = 1};
    raftkv__v1__list_request__init(request);
    request->prefix = bytes_field(prefix.data, prefix.size);
    request->from = bytes_field_of(arguments->from ?: "");
    request->to = bytes_field_of(arguments->to ?: "");
    if (is_below(of_patterns, prefix) &&
        can_hold_key(of_patterns, bytes_in(request->from), bytes_in(request->to)))
        request->prefix = bytes_field(of_patterns.data, of_patterns.size);
    request->reverse = arguments->reverse;
    request->stale = arguments->stale;
    request->keys_only = arguments->keys_only || (arguments->count && is_filtered);
    request->count_only = arguments->count && !is_filtered;
    request->revision = arguments->revision;
    request->min_revision = arguments->min_revision;
    return check_limits(invocation, arguments);
}

void listing_close(struct listing *listing) {
    response_free(&listing->page);
    free(listing->rows);
    buffer_deinit(&listing->bound);
    buffer_deinit(&listing->folder);
}

/* Returns the folder that is shown in place of the key, or an empty name if there is none. */
static struct bytes folder_of(const struct listing *listing, struct bytes key) {
    uint64_t levels = listing->invocation->arguments->list_depth;

    for (size_t i = listing->prefix.size; levels > 0 && i < key.size; i++)
        if (key.data[i] == '/' && --levels == 0)
            return (struct bytes){key.data, i + 1};
    return (struct bytes){0};
}

/* Sets the rows of the page. Returns the cost of the items at its end that are in listing->folder,
 * or 0 if the page ends outside that folder. */
static size_t select_rows(struct listing *listing) {
    const struct arguments *arguments = listing->invocation->arguments;
    const Raftkv__V1__ListResponse *page = listing->page->list;
    size_t cost = 0;

    listing->rows = xrealloc(listing->rows, (page->n_items + 1) * sizeof *listing->rows);
    for (size_t i = 0; i < page->n_items; i++) {
        const Raftkv__V1__KeyValue *item = page->items[i];
        const struct bytes key = bytes_in(item->key);

        if (listing->folder.size == 0 || !is_below(key, buffer_bytes(&listing->folder))) {
            const struct bytes folder = folder_of(listing, key);
            const bool is_selected = selection_matches(arguments, key);

            if (is_selected)
                listing->rows[listing->count++] = folder.size > 0
                                                      ? (struct listing_row){folder, NULL}
                                                      : (struct listing_row){key, item};
            cost = 0;
            if (folder.size == 0 || !(is_selected || selection_excludes_all(arguments, folder)))
                continue;
            buffer_set(&listing->folder, folder);
        }
        cost += ITEM_COST + item->key.len + item->value.len;
    }
    return cost;
}

/* Makes the next page start after listing->folder. */
static void skip_folder(struct listing *listing) {
    Raftkv__V1__ListRequest *request = &listing->request;
    struct buffer *bound = &listing->bound;

    buffer_set(bound, buffer_bytes(&listing->folder));
    if (request->reverse) {
        request->to = bytes_field(bound->data, bound->size);
    } else {
        bound->data[bound->size - 1] = '/' + 1;
        request->from = bytes_field(bound->data, bound->size);
    }
    request->continuation = (ProtobufCBinaryData){0};
    listing->has_ended |=
        !can_hold_key(bytes_in(request->prefix), bytes_in(request->from), bytes_in(request->to));
}

static void plan_next_page(struct listing *listing, size_t cost_of_folder) {
    if (listing->probes > 0) {
        listing->probes = cost_of_folder > 0 ? listing->probes - 1 : 0;
    } else if (cost_of_folder >= SMALLEST_PAGE_BYTES) {
        listing->probes = PROBES_MAX;
        listing->scale = 1;
    } else {
        listing->scale = MIN(2 * listing->scale, SCALE_MAX);
    }
}

int listing_next(struct listing *listing, uint64_t wanted) {
    struct invocation *invocation = listing->invocation;
    Raftkv__V1__ListRequest *request = &listing->request;
    /* The request's continuation points into the previous page. */
    _cleanup_(response_free) Response *previous = TAKE(listing->page);
    const Raftkv__V1__ListResponse *page;
    size_t cost_of_folder;
    int status;

    if (listing_is_filtered(invocation->arguments)) {
        request->limit = listing->probes > 0 ? 1 : listing->scale * SMALLEST_PAGE_ITEMS;
        request->max_bytes = (uint64_t)listing->scale * SMALLEST_PAGE_BYTES;
    } else if (!request->count_only) {
        request->limit = (uint32_t)MIN(wanted ?: UINT64_MAX, LIST_ITEMS_DEFAULT);
    }
    /* The default timeout applies to each page, so that it does not cut off a large list. */
    if (!invocation->arguments->timeout_given)
        invocation_restart_timeout(invocation);
    listing->count = 0;
    status = invocation_call(invocation, REQUEST_OF(LIST, list, request), &listing->page);
    if (status != 0)
        return status;

    page = listing->page->list;
    listing->passed += request->count_only ? page->count : page->n_items;
    listing->has_ended = page->continuation.len == 0;
    request->continuation = page->continuation;
    request->revision = page->revision;
    if (request->stale) /* the client may move to a node that is behind */
        request->min_revision = page->revision;
    cost_of_folder = select_rows(listing);
    if (cost_of_folder > 0)
        skip_folder(listing);
    plan_next_page(listing, cost_of_folder);
    return 0;
}
