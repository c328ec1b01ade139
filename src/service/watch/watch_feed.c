/*
 * Gives changes to watches. First each change finds the watches that want it, then each of those
 * gets its answers. What one does not take is not kept: it falls behind, and reads it from the
 * history later.
 */
#include <string.h>

#include "base/check.h"
#include "base/defect.h"
#include "base/memory.h"
#include "service/core/core.h"
#include "service/watch/watches.h"

enum {
    /* Limits of one feed. Beyond them, watches continue from the history in a later turn. */
    MATCHES_MAX = 256 * 1024,
    WATCHER_MATCHES_MAX = MATCHES_MAX / 8, /* leaves room for other connections */
    SKIPS_MAX = 1024 * 1024,               /* changes that a watch has received before */
    FEED_BYTES_MAX = 256 * 1024 * 1024,

    ANSWER_EVENTS_MAX = 256,
    EVENT_OVERHEAD = 64, /* of an event beside keys and values, encoded */
};

struct watch_match {
    uint32_t at; /* of the change, in the feed's bytes */
    uint32_t next;
};

struct watch_answer {
    size_t count, bytes;
    Raftkv__V1__Event events[ANSWER_EVENTS_MAX], *pointers[ANSWER_EVENTS_MAX];
    Raftkv__V1__KeyValue items[ANSWER_EVENTS_MAX], previous[ANSWER_EVENTS_MAX];
};

/* ---- matching ---- */

struct matching {
    struct service *service;
    const struct watch_feed *feed;
    struct kv_change change;
    uint32_t at, count, capacity;
    size_t skips, bytes;
    bool is_last;               /* change of the feed */
    struct watch *first, *last; /* that matched something */
};

static struct change_place place_of(const struct kv_change *change) {
    return (struct change_place){change->revision, change->number};
}

/* One that is behind may only take changes that begin where it is, so that it misses none. */
static bool wants(const struct watch *watch, const struct watch_feed *feed) {
    if (feed->live)
        return watch->stage == WATCH_LIVE;
    return watch->stage == WATCH_BEHIND && !place_is_before(watch->next, feed->from) &&
           watch->next.revision <= feed->last_revision;
}

/* When there is no room for another match, the watch goes on from there later. */
static bool make_room(struct matching *matching, struct watcher *watcher) {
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

/* It takes nothing more of this feed, from this change on. */
static void stop(struct matching *matching, struct watch *watch, struct change_place place) {
    watch->stopped_in = matching->service->watches->feeds;
    watch->next = place;
}

static bool has_stopped(const struct matching *matching, const struct watch *watch) {
    return watch->stopped_in == matching->service->watches->feeds;
}

/* Returns whether the watch may want later changes of the feed. */
static bool match(struct matching *matching, struct watch *watch) {
    struct watches *watches = matching->service->watches;
    bool known = place_is_before(place_of(&matching->change), watch->next);

    if (has_stopped(matching, watch) || !wants(watch, matching->feed))
        return false;
    if (known && ++matching->skips <= SKIPS_MAX)
        return true;
    if (!watch->first_match) {
        *(matching->last ? &matching->last->next_matched : &matching->first) = watch;
        matching->last = watch;
        watch->next_matched = NULL;
    }
    if (known || !make_room(matching, watch->watcher)) {
        stop(matching, watch, known ? watch->next : place_of(&matching->change));
        return false;
    }
    watches->matches[matching->count++] = (struct watch_match){.at = matching->at};
    if (watch->first_match)
        watches->matches[watch->last_match - 1].next = matching->count;
    else
        watch->first_match = matching->count;
    watch->last_match = matching->count;
    return true;
}

/* Hiding a range only pays if further changes follow. */
static bool visit(void *data, struct watched_range *range) {
    struct matching *matching = data;

    return match(matching, container_of(range, struct watch_range, range)->watch) ||
           matching->is_last;
}

static void match_all(struct matching *matching) {
    const struct watch_feed *feed = matching->feed;
    struct watch_index *indexes = matching->service->watches->indexes;
    const struct kv_change *change = &matching->change;
    struct bytes rest = feed->changes;

    while (rest.size > 0) {
        matching->at = (uint32_t)(feed->changes.size - rest.size);
        check(kv_next_change(&rest, &matching->change));
        matching->is_last = rest.size == 0;
        watch_index_find(&indexes[WATCH_ALL], change->key, visit, matching);
        if (!change->deleted)
            watch_index_find(&indexes[WATCH_PUTS], change->key, visit, matching);
        if (change->deleted || (change->replaces_deleted && !DEFECT(DELETE_HIDDEN_BY_PUT)))
            watch_index_find(&indexes[WATCH_DELETES], change->key, visit, matching);
    }
    for (size_t i = 0; i < WATCH_FILTERS; i++)
        watch_index_reveal(&indexes[i]);
}

static struct kv_change change_at(const struct watch_feed *feed, uint32_t at) {
    struct bytes rest = {feed->changes.data + at, feed->changes.size - at};
    struct kv_change change;

    check(kv_next_change(&rest, &change));
    return change;
}

/* ---- events ---- */

static ProtobufCBinaryData borrow(struct bytes bytes) {
    return (ProtobufCBinaryData){bytes.size, (uint8_t *)(uintptr_t)bytes.data};
}

static int find_entry(const struct matching *matching, const struct kv_change *change,
                      bool previous, struct bytes *ret) {
    uint64_t index = previous ? change->previous_revision : change->revision;
    const struct watch_feed *feed = matching->feed;

    if (feed->entries && index >= feed->first_index &&
        index < feed->first_index + feed->entry_count) {
        const struct log_entry *entry = &feed->entries[index - feed->first_index];

        *ret = (struct bytes){entry->data, entry->size};
        return 0;
    }
    return watch_history_entry(matching->service, place_of(change), index, previous, ret);
}

static int add_value(const struct matching *matching, const struct kv_change *change,
                     Raftkv__V1__KeyValue *item) {
    struct bytes entry, value;
    int r = find_entry(matching, change, false, &entry);

    if (r != 0)
        return r;
    check(kv_find_value(entry, change->operation, &value));
    item->value = borrow(value);
    return 0;
}

/* What the key was before; without its value when that is not wanted, or not retained. */
static int add_previous(const struct matching *matching, const struct watch *watch,
                        const struct kv_change *change, Raftkv__V1__KeyValue *item,
                        bool *ret_lost) {
    struct bytes entry, value;
    int r;

    item->key = borrow(change->key);
    item->create_revision = change->create_revision;
    item->modify_revision = change->previous_revision;
    item->version = change->deleted ? change->version : change->version - 1;
    if (watch->keys_only)
        return 0;
    if (matching->feed->batch && kv_previous_value(matching->feed->batch, matching->at, &value)) {
        item->value = borrow(value);
        return 0;
    }
    r = find_entry(matching, change, true, &entry);
    if (r < 0)
        return r;
    *ret_lost = r != 0 || !kv_find_value_of_key(entry, change->key, &value);
    if (!*ret_lost)
        item->value = borrow(value);
    return 0;
}

/* Makes the event behind those that the answer has. */
static int make_event(const struct matching *matching, const struct watch *watch,
                      const struct kv_change *change, struct watch_answer *answer) {
    Raftkv__V1__Event *event = &answer->events[answer->count];
    Raftkv__V1__KeyValue *item = &answer->items[answer->count];
    Raftkv__V1__KeyValue *previous = &answer->previous[answer->count];
    bool lost = false;
    int r = 0;

    raftkv__v1__event__init(event);
    raftkv__v1__key_value__init(item);
    raftkv__v1__key_value__init(previous);
    answer->pointers[answer->count] = event;
    event->item = item;
    item->key = borrow(change->key);
    item->modify_revision = change->revision;
    if (change->deleted || watch->without_puts) {
        event->kind = RAFTKV__V1__EVENT_KIND__EVENT_KIND_DELETE;
        event->ended_lease = change->deleted ? change->lease : 0;
    } else {
        item->create_revision = change->create_revision;
        item->version = change->version;
        item->lease = change->lease;
        if (!watch->keys_only)
            r = add_value(matching, change, item);
    }
    if (r != 0 || !watch->previous || change->previous_revision == 0)
        return r;
    event->previous = previous;
    r = add_previous(matching, watch, change, previous, &lost);
    event->previous_lost = lost;
    return r;
}

/* False: there is no room for it; it is the first one of the next answer. */
static bool keep_event(struct watch_answer *answer) {
    const Raftkv__V1__KeyValue *item = &answer->items[answer->count];
    const Raftkv__V1__KeyValue *previous = &answer->previous[answer->count];
    size_t bytes =
        EVENT_OVERHEAD + item->key.len + item->value.len + previous->key.len + previous->value.len;

    if (answer->count > 0 && answer->bytes + bytes > WATCH_ANSWER_BYTES)
        return false;
    answer->bytes += bytes;
    answer->count++;
    return true;
}

/* ---- answers ---- */

/* `next`: the first change that does not come with this answer; NULL: there is none. */
static void send_answer(const struct matching *matching, struct watch *watch,
                        const struct change_place *next) {
    struct watch_answer *answer = matching->service->watches->answer;
    Raftkv__V1__WatchResponse response = RAFTKV__V1__WATCH_RESPONSE__INIT;

    if (answer->count == 0)
        return;
    response.n_events = answer->count;
    response.events = answer->pointers;
    response.revision = next ? next->revision - 1 : matching->feed->last_revision;
    response.more = next && next->revision == answer->items[answer->count - 1].modify_revision;
    watch_send(watch, &response);
}

/* Sends one answer with the changes from a match on. Returns the match from which to go on, or 0.
 */
static uint32_t answer_from(struct matching *matching, struct watch *watch, uint32_t at,
                            int *ret_result) {
    struct watches *watches = matching->service->watches;
    struct watch_answer *answer = watches->answer;
    struct change_place next;
    struct kv_change change;
    int r = 0;

    answer->count = answer->bytes = 0;
    while (at) {
        matching->at = watches->matches[at - 1].at;
        change = change_at(matching->feed, matching->at);
        if (answer->count == ANSWER_EVENTS_MAX)
            break;
        r = make_event(matching, watch, &change, answer);
        if (r != 0 || !keep_event(answer))
            break;
        at = watches->matches[at - 1].next;
    }
    matching->bytes += answer->bytes;
    next = at ? place_of(&change) : watch->next;
    send_answer(matching, watch, at || has_stopped(matching, watch) ? &next : NULL);
    if (r != 0)
        stop(matching, watch, next);
    *ret_result = r;
    return at;
}

static void answer_watch(struct matching *matching, struct watch *watch) {
    struct watches *watches = matching->service->watches;
    uint32_t at = watch->first_match;
    int r = 0;

    watch->first_match = watch->last_match = 0;
    while (at && r == 0) {
        if (matching->bytes >= FEED_BYTES_MAX ||
            !watch->watcher->options.takes(watch->watcher->options.data)) {
            struct kv_change change = change_at(matching->feed, watches->matches[at - 1].at);

            stop(matching, watch, place_of(&change));
            break;
        }
        at = answer_from(matching, watch, at, &r);
    }
    if (r == ERROR_COMPACTED)
        watch_end_compacted(watch);
    else if (has_stopped(matching, watch))
        watch_fall_behind(watch, watch->next);
}

void watch_feed_give(struct service *service, const struct watch_feed *feed) {
    struct watches *watches = service->watches;
    struct matching matching = {.service = service, .feed = feed};
    struct watch *watch, *next;

    if (!watches->answer)
        watches->answer = xmalloc(sizeof *watches->answer);
    watches->feeds++;
    match_all(&matching);
    for (watch = matching.first; watch; watch = next) {
        next = watch->next_matched;
        answer_watch(&matching, watch);
    }
    free(TAKE(watches->matches));
}
