#include "service/keys/write_log.h"

#include "kv/mvcc/events.h"
#include "proto/transactions.h"
#include "service/core/core.h"
#include "service/keys/write_messages.h"

enum { LOOKUPS_MAX = 1024, SLICE_SIZE = 64 * 1024 };

/* Allocated when the first prefixes are set. */
struct write_log {
    struct kv_interests keys; /* the keys whose writes are logged */
    struct arena memory;      /* backs `keys` */
    struct list lookups;      /* the first lookup has a job in flight */
    size_t lookup_count;
    struct write_messages messages;
};

/* A revision whose keys are read from the history. */
struct lookup {
    struct list link;
    struct service *service; /* NULL once the service is freed */
    struct write_origin origin;
    struct kv_position next;
    struct buffer next_key;

    struct job job;
    struct state *state;
    /* A copy of write_log.keys in `memory`, because a reload replaces the original. */
    struct kv_interests keys;
    struct arena memory;
    struct kv_event_slice slice;
    int result;
};

/* ---- which keys are logged ---- */

static struct bytes copy_bytes(struct arena *memory, struct bytes bytes) {
    if (bytes.size > 0)
        bytes.data = memcpy(arena_take(memory, bytes.size), bytes.data, bytes.size);
    return bytes;
}

static struct kv_interest copy_range(struct arena *memory, struct bytes first, struct bytes end) {
    return (struct kv_interest){.first = copy_bytes(memory, first), .end = copy_bytes(memory, end)};
}

static bool covers_key(const struct write_log *log, struct bytes key) {
    size_t index = kv_interests_find(log->keys, key);

    return index < log->keys.count && bytes_compare(key, log->keys.items[index].first) >= 0;
}

static bool overlaps_range(const struct write_log *log, struct bytes first, struct bytes end) {
    size_t index = kv_interests_find(log->keys, first);

    return index < log->keys.count && key_is_below(log->keys.items[index].first, end);
}

static bool may_cover_delete(const struct write_log *log,
                             const Raftkv__V1__DeleteRequest *request) {
    return request->range || covers_key(log, bytes_in(request->key));
}

static bool may_cover_operation(const Raftkv__V1__TransactionOperation *operation, void *log) {
    if (operation->body_case == RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT)
        return covers_key(log, bytes_in(operation->put->key));
    return operation->body_case == RAFTKV__V1__TRANSACTION_OPERATION__BODY_DELETE &&
           may_cover_delete(log, operation->delete_);
}

/* Whether the call may write a logged key. If no call does, the state machine need not collect the
 * changes. */
static bool may_cover_call(const struct call *call) {
    struct write_log *log = call->service->write_log;

    switch (call->request->body_case) {
    case RAFTKV__V1__REQUEST__BODY_PUT:
        return covers_key(log, bytes_in(call->request->put->key));
    case RAFTKV__V1__REQUEST__BODY_DELETE:
        return may_cover_delete(log, call->request->delete_);
    case RAFTKV__V1__REQUEST__BODY_TRANSACTION:
        return transaction_any(call->request->transaction, may_cover_operation, log);
    default:
        return call->request->body_case == RAFTKV__V1__REQUEST__BODY_REVOKE_LEASE;
    }
}

static struct kv_interests parse_prefixes(const char *text, struct arena *memory) {
    _cleanup_free_ struct kv_interest *ranges = xcalloc(strlen(text) / 2 + 1, sizeof *ranges);
    size_t count = 0;

    while (*text) {
        const struct kv_range range = {.prefix = {(const uint8_t *)text, strcspn(text, " ")}};
        _cleanup_free_ uint8_t *end = NULL;

        ranges[count++] = copy_range(memory, range.prefix, range_end(&range, &end));
        text += range.prefix.size;
        text += strspn(text, " ");
    }
    return count > 0 ? kv_interests_combine(ranges, count, memory) : (struct kv_interests){0};
}

void service_set_logged_prefixes(struct service *service, const char *prefixes) {
    struct write_log *log = service->write_log;

    if (!log && !*prefixes)
        return;
    if (!log) {
        log = service->write_log = xcalloc(1, sizeof *log);
        list_init(&log->lookups);
    }
    arena_deinit(&log->memory);
    log->memory = (struct arena){0};
    log->keys = parse_prefixes(prefixes, &log->memory);
    service->authors.is_wanted = *prefixes ? may_cover_call : NULL;
}

/* ---- the events of one revision ---- */

/* The index of the first event at or after the revision. */
static size_t find_revision(const struct kv_changes *changes, uint64_t revision) {
    size_t low = 0, high = changes->count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (changes->events[middle].change.revision < revision)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool lists_all_keys(const struct write_log *log, const struct kv_changes *changes,
                           uint64_t revision) {
    size_t end = find_revision(changes, revision + 1);

    for (size_t i = find_revision(changes, revision); i < end; i++) {
        const struct kv_change *change = &changes->events[i].change;

        if (change->is_range && overlaps_range(log, change->key, change->range_end))
            return false;
    }
    return !changes->too_many;
}

static void log_revision(struct service *service, const struct kv_changes *changes,
                         uint64_t revision, const struct write_origin *origin) {
    uint64_t now = service->host->now(service->host);
    size_t end = find_revision(changes, revision + 1);

    for (size_t i = find_revision(changes, revision); i < end; i++) {
        const struct kv_change *change = &changes->events[i].change;

        if (!change->is_range && covers_key(service->write_log, change->key))
            write_messages_add(&service->write_log->messages, change, origin, now);
    }
}

/* ---- reading keys from the history ---- */

static void count_unknown(struct service *service) {
    write_messages_add_unknown(&service->write_log->messages, service->host->now(service->host));
}

static void release_slice(struct lookup *lookup) {
    kv_changes_deinit(&lookup->slice.events);
    arena_deinit(&lookup->memory);
    lookup->memory = (struct arena){0};
}

static void free_lookup(struct lookup *lookup) {
    list_remove(&lookup->link);
    release_slice(lookup);
    buffer_deinit(&lookup->next_key);
    free(lookup);
}

static void submit_first_lookup(struct service *service) {
    const struct write_log *log = service->write_log;
    struct lookup *lookup = container_of(log->lookups.next, struct lookup, link);
    struct kv_interest *keys;

    release_slice(lookup);
    keys = arena_take(&lookup->memory, log->keys.count * sizeof *keys);
    for (size_t i = 0; i < log->keys.count; i++)
        keys[i] = copy_range(&lookup->memory, log->keys.items[i].first, log->keys.items[i].end);
    lookup->keys = (struct kv_interests){keys, log->keys.count};
    lookup->slice = (struct kv_event_slice){.size = SLICE_SIZE, .splits_early = true};
    service->host->submit(service->host, LANE_STATE, &lookup->job);
}

/* Reads the lookup's next slice. If a reload has turned the log off, the slice stays empty, which
 * ends the lookup. */
static void read_slice(struct job *job) {
    struct lookup *lookup = container_of(job, struct lookup, job);

    if (lookup->keys.count > 0)
        lookup->result = kv_read_events(lookup->state, lookup->next, lookup->keys.items,
                                        lookup->keys.count, &lookup->slice);
}

static void log_slice(struct job *job) {
    struct lookup *lookup = container_of(job, struct lookup, job);
    struct service *service = lookup->service;

    if (!service) {
        free_lookup(lookup);
        return;
    }
    if (lookup->result == 0)
        log_revision(service, &lookup->slice.events, lookup->next.revision, &lookup->origin);
    else
        count_unknown(service);
    if (lookup->result == 0 && lookup->slice.next.revision == lookup->next.revision) {
        buffer_set(&lookup->next_key, lookup->slice.next.key);
        lookup->next.number = lookup->slice.next.number;
        lookup->next.key = buffer_bytes(&lookup->next_key);
    } else {
        service->write_log->lookup_count--;
        free_lookup(lookup);
    }
    if (service->write_log->lookup_count > 0)
        submit_first_lookup(service);
}

static void add_lookup(struct service *service, uint64_t revision,
                       const struct write_origin *origin) {
    struct write_log *log = service->write_log;
    struct lookup *lookup;

    if (log->lookup_count == LOOKUPS_MAX) {
        count_unknown(service);
        return;
    }
    lookup = xmalloc(sizeof *lookup);
    *lookup = (struct lookup){
        .service = service,
        .origin = *origin,
        .next.revision = revision,
        .job = {.run = read_slice, .done = log_slice},
        .state = service->state,
    };
    list_append(&log->lookups, &lookup->link);
    if (++log->lookup_count == 1)
        submit_first_lookup(service);
}

/* ---- hooks ---- */

/* Whether the proposal is in this batch and has changed data. The term must match too, because
 * another leader's entry may have taken the proposal's index. */
static bool has_changed_data(const struct service_batch *batch, const struct proposal *proposal) {
    uint64_t i = proposal->index - batch->first_index;

    return proposal->index >= batch->first_index && i < batch->count && batch->results[i].changed &&
           batch->entries[i].term == proposal->term;
}

void write_log_applied(struct service *service, const struct service_batch *batch) {
    LIST_EACH (struct author, author, &service->authors.list, link) {
        uint64_t revision = author->proposal->index;
        struct write_origin origin;

        if (!has_changed_data(batch, author->proposal))
            continue;
        origin = write_origin_of(author->call);
        if (batch->changes && lists_all_keys(service->write_log, batch->changes, revision))
            log_revision(service, batch->changes, revision, &origin);
        else
            add_lookup(service, revision, &origin);
    }
}

uint64_t write_log_deadline(const struct service *service) {
    const struct write_log *log = service->write_log;

    return log && log->messages.report_at > 0 ? log->messages.report_at : UINT64_MAX;
}

void write_log_tick(struct service *service) {
    if (service->write_log && service->host->now(service->host) >= write_log_deadline(service))
        write_messages_report(&service->write_log->messages);
}

bool write_log_delays_stop(const struct service *service) {
    return service->write_log && service->write_log->lookup_count > 0;
}

void write_log_deinit(struct service *service) {
    struct write_log *log = service->write_log;
    bool is_in_flight = true;

    if (!log)
        return;
    LIST_DRAIN (struct lookup, lookup, &log->lookups, link) {
        count_unknown(service);
        lookup->service = NULL;
        if (!is_in_flight)
            free_lookup(lookup);
        is_in_flight = false;
    }
    write_messages_report(&log->messages);
    arena_deinit(&log->memory);
    free(TAKE(service->write_log));
}
