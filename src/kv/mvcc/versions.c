/* Reads the retained puts and deletes of one key, newest first. */
#include <sys/param.h>

#include "base/limits.h"
#include "kv/mvcc/deletes.h"
#include "kv/mvcc/events.h"
#include "kv/mvcc/history.h"
#include "kv/mvcc/times.h"

struct page {
    const Raftkv__V1__HistoryRequest *request;
    struct kv_versions *versions;
    struct deletes *deletes;
    uint64_t oldest, newest; /* revisions */
    uint64_t last_put;
};

/* Adds an event for the change to the page. Returns NULL if the page is full. */
static struct kv_event *add_event(struct page *page, const struct kv_change *change) {
    struct kv_changes *changes = &page->versions->changes;

    if (changes->count < (page->request->limit ?: LIST_ITEMS_DEFAULT) &&
        changes->bytes < LIST_BYTES_DEFAULT)
        return kv_changes_add(changes, change);
    /* The next page starts at this change. But the oldest version may have been written before the
     * history starts, so the next page starts no earlier than the history does. */
    page->versions->next = MAX(change->revision, page->oldest);
    return NULL;
}

static bool add_version(void *data, struct bytes key, const struct state_record *record,
                        uint64_t end) {
    struct page *page = data;
    const Raftkv__V1__StoredDelete *deleted_by =
        deletes_find(page->deletes, key, record->modify_revision, end);
    const struct kv_change put = {
        .revision = record->modify_revision,
        .key = key,
        .create_revision = record->create_revision,
        .version = record->version,
        .lease = record->lease,
    };
    struct kv_event *event;

    if (deleted_by)
        end = deleted_by->revision;
    if (end <= page->oldest)
        return false;
    if (end <= page->newest && end != page->last_put &&
        !add_event(page, &(struct kv_change){
                             .revision = end, .deleted = true, .key = key, .lease = record->lease}))
        return false;
    page->last_put = put.revision;
    event = add_event(page, &put);
    if (event && !page->request->keys_only)
        kv_event_set_value(&page->versions->changes, event,
                           (struct bytes){record->value, record->value_size});
    return event != NULL;
}

static int read_page(struct state *state, struct page *page) {
    struct bytes key = bytes_in(page->request->key);
    const struct state_scan ended = {
        .from = key,
        .before = key,
        .start_end = page->newest,
        .backwards = true,
        .headers_only = page->request->keys_only,
    };
    struct state_record visible;
    int r = state_get_at(state, key, page->newest, ended.headers_only, &visible);

    if (r != 0 && r != ERROR_NOT_FOUND)
        return r;
    if (r == 0 && !add_version(page, key, &visible, STATE_CURRENT))
        return 0;
    return state_scan_versions(state, &ended, add_version, page);
}

static bool take_first_key_change(void *data, const struct kv_change *change) {
    *(struct kv_change *)data = *change;
    return change->is_record;
}

/* read_page() gives each delete the lease of the deleted key. This function clears that lease,
 * unless the key was deleted because the lease ended. A revision that ends a lease changes only
 * that lease's keys, so it is enough to check the revision's first change. */
static int keep_ended_leases(struct state *state, struct kv_changes *changes) {
    int r = 0;

    for (size_t i = 0; r == 0 && i < changes->count; i++) {
        struct kv_change *change = &changes->events[i].change, first = {0};

        if (!change->deleted || change->lease == 0)
            continue;
        r = kv_walk_changes(state, change->revision - 1, take_first_key_change, &first);
        if (first.revision != change->revision || !first.deleted || first.lease != change->lease)
            change->lease = 0;
    }
    return r;
}

/* A version that was written before the history starts is returned without a time. */
int kv_read_versions(struct state *state, const Raftkv__V1__HistoryRequest *request,
                     struct kv_versions *versions) {
    struct page page = {.request = request, .versions = versions};
    uint64_t term;
    int r = deletes_get(state, &page.deletes);

    if (r != 0)
        return r;
    state_applied(state, &versions->revision, &term);
    page.oldest = versions->compacted_revision = kv_compacted_revision(state);
    r = kv_check_revision(state, page.oldest - 1, false);
    if (r < 0)
        return r;
    if (r == 0)
        page.oldest--;
    page.newest = MIN(request->revision ?: UINT64_MAX, versions->revision);
    if (page.newest < page.oldest)
        return ERROR_COMPACTED;
    return read_page(state, &page) ?: keep_ended_leases(state, &versions->changes) ?: kv_add_times(state, &versions->changes);
}
