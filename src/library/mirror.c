/* mirror: an exact copy of a range, by the method in docs/reference/protocol.md: a paged list, and
 * a watch that starts after the revision of the first page. */
#include "library/client.h"
#include "library/ordered.h"
#include "library/request.h"

/* A response of the watch, with the events that have not been applied yet. */
struct batch {
    struct list entry;
    Raftkv__V1__Response *response;
};

struct raftkv_mirror {
    struct raftkv_client *client;
    struct list entry;
    raftkv_mirror_callback callback;
    void *data;
    struct mirror_options options;
    bool busy, freed; /* if freed while busy, it is destroyed afterwards */

    /* Templates for the requests; only their starting point changes. */
    struct raftkv_request *list, *watch;
    struct raftkv_pending *listing, *watching;
    /* Counts how often the range has been listed. After a complete list, an entry from an older
     * round is a key that was deleted. */
    unsigned round;
    bool begun; /* a node has responded, so the mirror now waits for nodes indefinitely */
    bool listed, paused;
    uint64_t listed_revision; /* the revision of the list's last page */
    uint64_t applying;        /* the revision of the last event */
    uint64_t watched;         /* all changes up to this revision have arrived */
    uint64_t revision;        /* the revision that the copy reflects; 0 while it is incomplete */
    struct raftkv_answer *failed;
    struct ordered items;
    struct list batches;
};

static void begin_list(struct raftkv_mirror *mirror);

/* ---- the copy ---- */

static void tell(struct raftkv_mirror *mirror, const struct raftkv_item *before,
                 const struct raftkv_item *after) {
    uint64_t started = callback_enter(mirror->client);

    if (mirror->callback && !mirror->freed)
        mirror->callback(mirror->data, before, after);
    callback_leave(mirror->client, started);
}

static bool is_same_item(const struct raftkv_item *a, const struct raftkv_item *b) {
    return a->modify_revision == b->modify_revision && a->create_revision == b->create_revision &&
           a->version == b->version && a->lease == b->lease &&
           keys_compare(a->value, b->value) == 0;
}

/* Stores a version of a key, unless the same or a newer one is already known. */
static void take_item(struct raftkv_mirror *mirror, const Raftkv__V1__KeyValue *message,
                      bool deleted) {
    const struct raftkv_item item = item_of(message);
    struct ordered_entry *entry = ordered_put(&mirror->items, item.key);
    struct raftkv_item before = entry->item;
    bool was_deleted = entry->deleted;
    /* When the range is listed again, a different item wins even with a lower revision, because the
     * cluster may have been restored or replaced. */
    bool is_replaced = entry->round != mirror->round && !is_same_item(&item, &before);

    entry->round = mirror->round;
    if (item.modify_revision > before.modify_revision || is_replaced) {
        entry->item = item_duplicate(&item);
        entry->deleted = deleted;
        if (!was_deleted || !deleted)
            tell(mirror, was_deleted ? NULL : &before, deleted ? NULL : &entry->item);
        item_deinit(&before);
    }
    /* Keep the tombstone until the list is complete: a later page may still contain the key. */
    if (entry->deleted && mirror->listed)
        ordered_remove(&mirror->items, entry);
}

/* After the last page, removes tombstones and the keys that the list did not contain. */
static void drop_gone(struct raftkv_mirror *mirror) {
    struct ordered_entry *entry, *next;

    for (entry = mirror->items.first[0]; entry; entry = next) {
        next = entry->next[0];
        if (!entry->deleted && entry->round == mirror->round)
            continue;
        if (!entry->deleted)
            tell(mirror, &entry->item, NULL);
        ordered_remove(&mirror->items, entry);
    }
}

static void tell_exact(const struct raftkv_mirror *mirror, uint64_t revision) {
    if (mirror->options.exact && mirror->revision > 0 && !mirror->freed)
        mirror->options.exact(mirror->data, revision);
}

static void take_event(struct raftkv_mirror *mirror, const Raftkv__V1__Event *event) {
    uint64_t revision = event->item->modify_revision;

    if (revision > mirror->applying && mirror->applying > mirror->revision)
        tell_exact(mirror, mirror->applying);
    mirror->applying = revision;
    take_item(mirror, event->item, event->kind == RAFTKV__V1__EVENT_KIND__EVENT_KIND_DELETE);
}

static void note_revision(struct raftkv_mirror *mirror) {
    bool was_exact = mirror->revision > 0;

    if (!mirror->listed || mirror->watched < mirror->listed_revision)
        return;
    mirror->revision = mirror->watched;
    if (!was_exact)
        tell(mirror, NULL, NULL);
    tell_exact(mirror, mirror->revision);
}

/* ---- batches ---- */

static void add_batch(struct raftkv_mirror *mirror, Raftkv__V1__Response **response) {
    struct batch *batch = xcalloc(1, sizeof *batch);

    batch->response = TAKE(*response);
    list_append(&mirror->batches, &batch->entry);
}

static struct batch *first_batch(const struct raftkv_mirror *mirror) {
    return LIST_FRONT(struct batch, &mirror->batches, entry);
}

static void drop_first_batch(struct raftkv_mirror *mirror) {
    struct batch *batch = container_of(list_pop(&mirror->batches), struct batch, entry);

    response_release(batch->response);
    free(batch);
}

static void drop_batches(struct raftkv_mirror *mirror) {
    while (!list_empty(&mirror->batches))
        drop_first_batch(mirror);
}

/* Applies the events of the revisions that have arrived completely. A large revision arrives in
 * several responses, and the program must not see half a transaction. */
static void apply_whole_revisions(struct raftkv_mirror *mirror) {
    while (!list_empty(&mirror->batches)) {
        Raftkv__V1__WatchResponse *changes = first_batch(mirror)->response->watch;

        for (; changes->n_events > 0; changes->events++, changes->n_events--) {
            if (mirror->freed || changes->events[0]->item->modify_revision > mirror->watched)
                return;
            take_event(mirror, changes->events[0]);
        }
        drop_first_batch(mirror);
    }
}

/* ---- lifetime ---- */

static void deinit(struct raftkv_mirror *mirror) {
    drop_batches(mirror);
    raftkv_request_free(mirror->list);
    raftkv_request_free(mirror->watch);
    raftkv_answer_free(mirror->failed);
    ordered_deinit(&mirror->items);
    free(mirror);
}

struct raftkv_mirror *raftkv_mirror_free(struct raftkv_mirror *mirror) {
    if (!mirror || mirror->freed)
        return NULL;
    raftkv_pending_cancel(mirror->listing);
    raftkv_pending_cancel(mirror->watching);
    list_remove(&mirror->entry);
    client_forget(mirror->client, mirror);
    mirror->freed = true;
    if (!mirror->busy)
        deinit(mirror);
    return NULL;
}

void mirrors_drop(struct raftkv_client *client) {
    LIST_EACH (struct raftkv_mirror, mirror, &client->mirrors, entry) {
        raftkv_mirror_free(mirror);
    }
}

static void begin_work(struct raftkv_mirror *mirror) {
    mirror->busy = true;
}

static void end_work(struct raftkv_mirror *mirror) {
    mirror->busy = false;
    if (mirror->freed)
        deinit(mirror);
}

static void stop(struct raftkv_mirror *mirror, const struct failure *failure) {
    mirror->listing = raftkv_pending_cancel(mirror->listing);
    mirror->watching = raftkv_pending_cancel(mirror->watching);
    mirror->revision = 0;
    mirror->failed = answer_new(NULL, failure, 0);
    tell(mirror, NULL, NULL);
}

/* ---- responses ---- */

/* Applies what the watch has delivered. If the watch has ended, lists the range again. */
static void catch_up(struct raftkv_mirror *mirror) {
    if (mirror->paused || mirror->failed || mirror->freed)
        return;
    if (!mirror->watching) {
        begin_list(mirror);
        return;
    }
    apply_whole_revisions(mirror);
    note_revision(mirror);
}

static void take_changes(void *data, Raftkv__V1__Response **response,
                         const struct failure *failure) {
    struct raftkv_mirror *mirror = data;

    begin_work(mirror);
    if (failure) {
        mirror->watching = NULL;
        drop_batches(mirror);
        if (failure->code != ERROR_COMPACTED)
            stop(mirror, failure);
    } else {
        mirror->watched = (*response)->watch->revision;
        add_batch(mirror, response);
    }
    catch_up(mirror);
    end_work(mirror);
}

static uint32_t timeout_of(const struct raftkv_mirror *mirror) {
    return mirror->options.limit_ms > 0 ? mirror->options.limit_ms : CALL_WITHOUT_TIMEOUT;
}

static void begin_watch(struct raftkv_mirror *mirror, uint64_t revision) {
    mirror->watch->body.watch.from_revision = revision + 1;
    mirror->watched = revision;
    mirror->watching = client_call_new(mirror->client, &mirror->watch->message, timeout_of(mirror),
                                       (struct receiver){.take = take_changes, .data = mirror});
    mirror->watching->give_up = GIVE_UP_AT_DEADLINE;
    watch_begin(mirror->watching);
    watch_set_limit(mirror->watching, mirror->options.limit_ms);
}

static void take_page(void *data, Raftkv__V1__Response **response, const struct failure *failure);

static void ask_for_page(struct raftkv_mirror *mirror, ProtobufCBinaryData continuation) {
    mirror->list->body.list.continuation = continuation; /* the call has a copy */
    mirror->listing = client_call_new(mirror->client, &mirror->list->message, timeout_of(mirror),
                                      (struct receiver){.take = take_page, .data = mirror});
    call_set_patient(mirror->listing);
    if (mirror->begun)
        mirror->listing->give_up = GIVE_UP_AT_DEADLINE;
    else if (mirror->options.limit_ms > 0)
        mirror->listing->give_up = GIVE_UP_IF_UNAVAILABLE;
}

static void take_page(void *data, Raftkv__V1__Response **response, const struct failure *failure) {
    struct raftkv_mirror *mirror = data;
    const Raftkv__V1__ListResponse *page = failure ? NULL : (*response)->list;

    begin_work(mirror);
    mirror->listing = NULL;
    mirror->begun |= !failure;
    /* The next page of a stale list may come from another node, which must not be behind. */
    if (page && mirror->list->body.list.stale)
        mirror->list->body.list.min_revision = page->revision;
    if (failure)
        stop(mirror, failure);
    for (size_t i = 0; page && i < page->n_items && !mirror->freed; i++)
        take_item(mirror, page->items[i], false);
    if (page && !mirror->freed) {
        if (!mirror->watching)
            begin_watch(mirror, page->revision);
        if (page->continuation.len > 0) {
            ask_for_page(mirror, page->continuation);
        } else {
            drop_gone(mirror);
            mirror->listed = true;
            mirror->listed_revision = page->revision;
            note_revision(mirror);
        }
    }
    end_work(mirror);
}

static void begin_list(struct raftkv_mirror *mirror) {
    raftkv_pending_cancel(mirror->listing);
    /* A reload must not go back in time. */
    mirror->list->body.list.stale = mirror->options.starts_stale && mirror->round == 0;
    mirror->list->body.list.min_revision = 0;
    mirror->round++;
    mirror->listed = false;
    mirror->revision = mirror->applying = 0;
    ask_for_page(mirror, (ProtobufCBinaryData){0});
}

struct raftkv_mirror *mirror_new(struct raftkv_client *client, struct raftkv_range range,
                                 struct mirror_options options, raftkv_mirror_callback callback,
                                 void *data) {
    struct raftkv_mirror *mirror = xcalloc(1, sizeof *mirror);

    mirror->client = client;
    mirror->callback = callback;
    mirror->data = data;
    mirror->options = options;
    list_init(&mirror->batches);
    mirror->list = raftkv_list(range);
    mirror->watch = raftkv_watch(range);
    list_prepend(&client->mirrors, &mirror->entry);
    begin_list(mirror);
    return mirror;
}

struct raftkv_mirror *raftkv_mirror_new(struct raftkv_client *client, struct raftkv_range range,
                                        raftkv_mirror_callback callback, void *data) {
    return mirror_new(client, range, (struct mirror_options){0}, callback, data);
}

struct raftkv_mirror *raftkv_mirror_new_stale(struct raftkv_client *client,
                                              struct raftkv_range range,
                                              raftkv_mirror_callback callback, void *data) {
    return mirror_new(client, range, (struct mirror_options){.starts_stale = true}, callback, data);
}

void mirror_set_paused(struct raftkv_mirror *mirror, bool paused) {
    if (mirror->paused == paused)
        return;
    mirror->paused = paused;
    /* The pages of a list would change the copy, so the list starts again after the pause. */
    if (paused && mirror->listing) {
        mirror->listing = raftkv_pending_cancel(mirror->listing);
        mirror->watching = raftkv_pending_cancel(mirror->watching);
        drop_batches(mirror);
    }
    begin_work(mirror);
    catch_up(mirror);
    end_work(mirror);
}

/* ---- accessors ---- */

struct raftkv_client *mirror_client(const struct raftkv_mirror *mirror) {
    return mirror->client;
}

uint64_t raftkv_mirror_revision(const struct raftkv_mirror *mirror) {
    return mirror->revision;
}

static const struct raftkv_item *first_there(const struct ordered_entry *entry) {
    while (entry && entry->deleted)
        entry = entry->next[0];
    return entry ? &entry->item : NULL;
}

const struct raftkv_item *raftkv_mirror_get(const struct raftkv_mirror *mirror,
                                            struct raftkv_bytes key) {
    const struct ordered_entry *entry = ordered_seek(&mirror->items, key, false);

    if (!entry || entry->deleted || keys_compare(entry->item.key, key) != 0)
        return NULL;
    return &entry->item;
}

const struct raftkv_item *raftkv_mirror_next(const struct raftkv_mirror *mirror,
                                             struct raftkv_bytes key) {
    return first_there(ordered_seek(&mirror->items, key, true));
}

/* Whether the mirror covers "elections/NAME/" and the key belongs to "elections/NAME/OTHER". */
static bool is_of_other_election(const struct raftkv_mirror *mirror,
                                 const struct raftkv_item *item) {
    static const char folder[] = "elections/";
    const ProtobufCBinaryData prefix = mirror->list->body.list.prefix;

    return prefix.len > strlen(folder) && memcmp(prefix.data, folder, strlen(folder)) == 0 &&
           prefix.data[prefix.len - 1] == '/' && lock_key_is_nested(item, prefix.len);
}

const struct raftkv_item *raftkv_mirror_oldest(const struct raftkv_mirror *mirror) {
    const struct raftkv_item *oldest = NULL;

    for (const struct ordered_entry *entry = mirror->items.first[0]; entry; entry = entry->next[0])
        if (!entry->deleted && (!oldest || entry->item.create_revision < oldest->create_revision) &&
            !is_of_other_election(mirror, &entry->item))
            oldest = &entry->item;
    return oldest;
}

const struct raftkv_failure *raftkv_mirror_failure(const struct raftkv_mirror *mirror) {
    return mirror->failed ? raftkv_answer_failure(mirror->failed) : NULL;
}

int raftkv_mirror_no_leader(const struct raftkv_mirror *mirror) {
    return mirror->watching && watch_no_leader(mirror->watching);
}
