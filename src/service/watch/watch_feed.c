/*
 * Delivers changes to watches. For an applied batch, each change is first matched with the watches
 * that want it, and then each of those watches gets its responses. For a slice of the history, each
 * watch looks up its own events. Nothing is queued for a watch that cannot accept more: it falls
 * behind, and reads the changes from the history later.
 *
 * While it applies a batch, the node copies each watched value once, however many watches want it,
 * up to a size limit for the batch. If several watches get the same response, the node builds and
 * encodes it once. One connection gets only a share of the events that are delivered at once.
 */
#include "base/memory.h"
#include "service/core/core.h"
#include "service/core/response.h"
#include "service/watch/watches.h"

enum {
    /* Limits of one feed. Beyond them, watches continue from the history in a later turn. */
    MATCHES_MAX = 256 * 1024,
    WATCHER_MATCHES_MAX = MATCHES_MAX / 8, /* leaves a share for other connections */
    /* The limit on changes that are skipped because a watch has already received them. */
    SKIPS_MAX = 1024 * 1024,
    FEED_BYTES_MAX = 256 * 1024 * 1024,

    /* The most bytes of a slice to give to one watch at a time; about what a connection accepts. */
    SLICE_BYTES_MAX = 512 * 1024,
    RANGE_WORK = 512,  /* the cost of searching a slice, in bytes of events */
    SELECTED_WORK = 8, /* the cost of each event that is found, in the same unit */

    ANSWER_EVENTS_MAX = 256,
    EVENT_OVERHEAD = 64, /* encoded size of an event without its keys and values */
};

struct watch_match {
    uint32_t at; /* index of the event */
    uint32_t next;
};

/* The events of the last response. The next watch often gets the same ones. */
struct watch_answer {
    struct response_event events[ANSWER_EVENTS_MAX];
    Raftkv__V1__Event *pointers[ANSWER_EVENTS_MAX];
    const struct kv_event *sources[ANSWER_EVENTS_MAX];
    size_t count, bytes;
    uint64_t slice; /* the number of the slice that `sources` point into; 0: they are in a batch */
    unsigned parts;
    bool without_puts;
};

/* ---- matching ---- */

struct matching {
    struct service *service;
    const struct watch_feed *feed;
    uint32_t at, count, capacity;
    size_t skips, bytes;
    bool is_last;               /* `at` is the last change of the feed */
    struct watch *first, *last; /* the watches that have matched */
};

/* Makes space for one more match. Returns false at the limit of matches; the watch then resumes
 * from the current change later. */
static bool reserve_match(struct matching *matching, struct watcher *watcher) {
    struct watches *watches = matching->service->watches;

    if (watcher->feed != watches->feeds) {
        watcher->feed = watches->feeds;
        watcher->matches = 0;
    }
    if (++watcher->matches > WATCHER_MATCHES_MAX)
        return false;
    if (matching->count < matching->capacity)
        return true;
    if (matching->count == MATCHES_MAX)
        return false;
    matching->capacity = matching->capacity ? matching->capacity * 2 : 64;
    watches->matches = xrealloc(watches->matches, matching->capacity * sizeof *watches->matches);
    return true;
}

/* Matches the current change with the watch. Returns false at the limit of matches. */
static bool add_match(struct matching *matching, struct watch *watch) {
    struct watches *watches = matching->service->watches;

    if (!reserve_match(matching, watch->watcher))
        return false;
    watches->matches[matching->count++] = (struct watch_match){.at = matching->at};
    if (watch->first_match)
        watches->matches[watch->last_match - 1].next = matching->count;
    else
        watch->first_match = matching->count;
    watch->last_match = matching->count;
    return true;
}

/* Excludes the watch from the rest of this feed, starting at `next`. */
static void stop(struct matching *matching, struct watch *watch, struct kv_position next) {
    watch->stopped_in = matching->service->watches->feeds;
    watch_set_next(watch, next);
}

static bool has_stopped(const struct matching *matching, const struct watch *watch) {
    return watch->stopped_in == matching->service->watches->feeds;
}

/* Offers the current change to the watch. Returns whether the watch may want later changes of the
 * feed. */
static bool match(struct matching *matching, struct watch *watch) {
    const struct kv_event *event = &matching->feed->events[matching->at];
    bool known = kv_is_before(kv_position_of(event), watch->next);
    bool needs_history = event->change.is_range || (event->missing & watch->parts);

    if (has_stopped(matching, watch) || watch->phase != WATCH_LIVE ||
        watch->next.revision >= matching->feed->end.revision)
        return false;
    if (known && ++matching->skips <= SKIPS_MAX)
        return true;
    if (!watch->first_match) {
        *(matching->last ? &matching->last->next_matched : &matching->first) = watch;
        matching->last = watch;
        watch->next_matched = NULL;
    }
    if (known || needs_history || !add_match(matching, watch)) {
        stop(matching, watch, known ? watch->next : kv_position_of(event));
        return false;
    }
    return true;
}

/* Matches one range with the current change. Returning false hides the range for the rest of the
 * feed, which is only worthwhile if further changes follow. */
static bool visit(void *data, struct watched_range *range) {
    struct matching *matching = data;

    return match(matching, container_of(range, struct watch_range, range)->watch) ||
           matching->is_last;
}

static void match_in(struct matching *matching, enum watch_filter filter,
                     const struct kv_change *change) {
    struct watch_index *index = &matching->service->watches->indexes[filter];

    if (change->is_range)
        watch_index_find_range(index, change->key, change->range_end, visit, matching);
    else
        watch_index_find(index, change->key, visit, matching);
}

static bool reports_delete(const struct kv_change *change) {
    return change->deleted || change->replaces_deleted;
}

static void match_all(struct matching *matching) {
    const struct watch_feed *feed = matching->feed;

    for (; matching->at < feed->count; matching->at++) {
        const struct kv_change *change = &feed->events[matching->at].change;

        matching->is_last = matching->at + 1 == feed->count;
        match_in(matching, WATCH_ALL, change);
        if (!change->deleted)
            match_in(matching, WATCH_PUTS, change);
        if (reports_delete(change))
            match_in(matching, WATCH_DELETES, change);
    }
    for (size_t i = 0; i < WATCH_FILTERS; i++)
        watch_index_reveal(&matching->service->watches->indexes[i]);
}

static const struct kv_event *event_of(const struct matching *matching, uint32_t match) {
    return &matching->feed->events[matching->service->watches->matches[match - 1].at];
}

static uint32_t next_match(const struct matching *matching, uint32_t match) {
    return matching->service->watches->matches[match - 1].next;
}

/* ---- responses ---- */

static size_t size_of(const struct watch *watch, const struct kv_event *event) {
    return EVENT_OVERHEAD + event->change.key.size +
           (watch->parts & KV_VALUE ? event->value.size : 0) +
           (watch->parts & KV_PREVIOUS_LEASE ? event->change.key.size : 0) +
           (watch->parts & KV_PREVIOUS_VALUE ? event->previous.size : 0);
}

/* Finds the end of the response that starts at the match `first`. Returns the first match that is
 * left out, or 0 if all fit. A revision is split only if it does not fit into a response by
 * itself. */
static uint32_t find_end(const struct matching *matching, const struct watch *watch,
                         uint32_t first) {
    uint32_t revision_start = first;
    size_t count = 0, bytes = 0;

    for (uint32_t at = first; at; at = next_match(matching, at), count++) {
        const struct kv_event *event = event_of(matching, at);

        if (event->change.revision != event_of(matching, revision_start)->change.revision)
            revision_start = at;
        bytes += size_of(watch, event);
        if (count == ANSWER_EVENTS_MAX || (count > 0 && bytes > WATCH_ANSWER_BYTES))
            return revision_start == first ? at : revision_start;
    }
    return 0;
}

static Raftkv__V1__Event *make_event(const struct watch *watch, const struct kv_event *event,
                                     struct response_event *memory) {
    struct kv_event deleted;

    if (!watch->without_puts || event->change.deleted)
        return response_event(event, watch->parts, memory);
    /* The put stands for a delete: see kv_change.replaces_deleted. */
    deleted = *event;
    deleted.change.deleted = true;
    deleted.change.lease = 0;
    return response_event(&deleted, watch->parts, memory);
}

static bool is_last_answer(const struct matching *matching, const struct watch *watch, uint32_t at,
                           uint32_t end) {
    const struct watch_answer *answer = matching->service->watches->answer;
    size_t i = 0;

    for (; at != end && i < answer->count; at = next_match(matching, at), i++)
        if (answer->sources[i] != event_of(matching, at))
            return false;
    return at == end && i == answer->count && answer->parts == watch->parts &&
           answer->without_puts == watch->without_puts;
}

static void make_answer(const struct matching *matching, const struct watch *watch, uint32_t at,
                        uint32_t end) {
    struct watch_answer *answer = matching->service->watches->answer;

    matching->service->watches->answers++;
    answer->count = answer->bytes = 0;
    answer->parts = watch->parts;
    answer->without_puts = watch->without_puts;
    for (; at != end; at = next_match(matching, at)) {
        const struct kv_event *event = event_of(matching, at);
        size_t i = answer->count++;

        answer->sources[i] = event;
        answer->pointers[i] = make_event(watch, event, &answer->events[i]);
        answer->bytes += size_of(watch, event);
    }
}

uint64_t watcher_events_id(const struct watcher *watcher,
                           const Raftkv__V1__WatchResponse *response) {
    const struct watches *watches = watcher->service->watches;

    return watches->answer && response->events == watches->answer->pointers ? watches->answers : 0;
}

/* Sends one response, starting with the match `at`. Returns the first unsent match, or 0. */
static uint32_t answer_from(struct matching *matching, struct watch *watch, uint32_t at) {
    struct watch_answer *answer = matching->service->watches->answer;
    Raftkv__V1__WatchResponse response = RAFTKV__V1__WATCH_RESPONSE__INIT;
    uint32_t end = find_end(matching, watch, at);
    uint64_t next =
        has_stopped(matching, watch) ? watch->next.revision : matching->feed->end.revision;

    if (end)
        next = event_of(matching, end)->change.revision;
    if (!is_last_answer(matching, watch, at, end))
        make_answer(matching, watch, at, end);
    matching->bytes += answer->bytes;
    response.more = answer->sources[answer->count - 1]->change.revision == next;
    response.n_events = answer->count;
    response.events = answer->pointers;
    response.revision = next - 1;
    watch_send(watch, &response);
    return end;
}

static void answer_watch(struct matching *matching, struct watch *watch) {
    const struct watcher_options *options = &watch->watcher->options;
    uint32_t at = watch->first_match;

    watch->first_match = watch->last_match = 0;
    while (at && matching->bytes < FEED_BYTES_MAX && options->takes(options->data))
        at = answer_from(matching, watch, at);
    /* If the batch or one revision was too large to deliver at once, pin the history so that the
     * watch can still read the rest (watch_grace.c). A client that is merely slow gets no pin. */
    if (watch->phase == WATCH_LIVE && (has_stopped(matching, watch) || (at && watch->more)))
        watch_grace_begin(watch);
    if (at)
        stop(matching, watch, kv_position_of(event_of(matching, at)));
}

static void begin_feed(struct watches *watches, uint64_t slice) {
    if (!watches->answer)
        watches->answer = xcalloc(1, sizeof *watches->answer);
    if (slice == 0 || slice != watches->answer->slice)
        watches->answer->count = 0;
    watches->answer->slice = slice;
    watches->feeds++;
}

void watch_feed_give(struct service *service, const struct watch_feed *feed) {
    struct matching matching = {.service = service, .feed = feed};
    struct watch *watch, *next;

    begin_feed(service->watches, 0);
    match_all(&matching);
    for (watch = matching.first; watch; watch = next) {
        next = watch->next_matched;
        answer_watch(&matching, watch);
        if (has_stopped(&matching, watch))
            watch_settle(watch);
    }
    free(TAKE(service->watches->matches));
}

/* ---- slices of the history: each watch looks up its own events ---- */

/* The index of the first event at or after a position. */
static size_t find_event(const struct watch_feed *feed, struct kv_position position) {
    size_t low = 0, high = feed->count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (kv_is_before(kv_position_of(&feed->events[middle]), position))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* The first set bit from `at` on, or `count`. */
static size_t next_selected(const uint64_t *selected, size_t at, size_t count) {
    for (; at < count; at += 64 - at % 64) {
        uint64_t bits = selected[at / 64] >> at % 64;

        if (bits != 0)
            return at + (size_t)__builtin_ctzll(bits);
    }
    return count;
}

static bool passes_filter(const struct watch *watch, const struct kv_change *change) {
    if (watch->without_puts)
        return reports_delete(change);
    return !watch->without_deletes || !change->deleted;
}

static void match_selected(struct matching *matching, struct watch *watch,
                           const uint64_t *selected) {
    const struct watch_feed *feed = matching->feed;
    size_t at = find_event(feed, watch->next), bytes = 0;
    uint64_t revision = 0;

    for (; (at = next_selected(selected, at, feed->count)) < feed->count; at++) {
        const struct kv_event *event = &feed->events[at];

        if (!passes_filter(watch, &event->change))
            continue;
        matching->at = (uint32_t)at;
        if ((bytes >= SLICE_BYTES_MAX && event->change.revision != revision) ||
            !add_match(matching, watch)) {
            stop(matching, watch, kv_position_of(event));
            return;
        }
        revision = event->change.revision;
        bytes += size_of(watch, event);
    }
}

size_t watch_feed_give_slice(struct watch *watch, const struct watch_slice *slice) {
    const struct kv_event_slice *content = &slice->content;
    const struct watch_feed feed = {content->events.events, content->events.count, content->next};
    struct matching matching = {.service = watch->watcher->service, .feed = &feed};
    _cleanup_free_ uint64_t *selected = xcalloc(feed.count / 64 + 1, sizeof *selected);
    size_t work = RANGE_WORK * watch->range_count + feed.count / 8;

    begin_feed(matching.service->watches, slice->number);
    for (size_t i = 0; i < watch->range_count; i++) {
        const struct watched_range *range = &watch->ranges[i].range;

        work += SELECTED_WORK * kv_select_events(content, range->first, range->end, selected);
    }
    match_selected(&matching, watch, selected);
    answer_watch(&matching, watch);
    free(TAKE(matching.service->watches->matches));
    if (!has_stopped(&matching, watch)) {
        watch_set_next(watch, feed.end);
        if (watch->more && feed.end.revision > watch->sent + 1)
            watch_send_progress(watch, feed.end.revision - 1);
    }
    return work + matching.bytes + (size_t)EVENT_OVERHEAD * matching.count;
}
