/*
 * Reads the history for watches that are behind:
 *
 * 1. A piece of it is read on the state lane, from where the one is that is farthest behind.
 * 2. All that are behind are given what they want of it.
 * 3. Entries whose values are needed and are not in memory are read from the log, and 1. follows.
 * 4. Who has all that was applied by now is live, in the same turn of the loop: each later batch is
 * given to it when it is applied.
 */
#include <errno.h>
#include <string.h>

#include "base/defect.h"
#include "base/memory.h"
#include "raft/recent.h"
#include "service/core/core.h"
#include "service/watch/watches.h"

enum {
    PIECE_BYTES = 64 * 1024, /* of changes; one revision may have more */
    LOAD_ENTRIES = 1024,
    LOAD_BYTES = 1024 * 1024,
};

struct history_job {
    struct job job;
    struct service *service; /* NULL once it is gone */
    struct state *state;
    struct change_place from;
    struct buffer changes;
    uint64_t revision; /* as kv_read_changes() says */
    int result;
};

/* ---- entries ---- */

int watch_history_entry(struct service *service, struct change_place of, uint64_t index,
                        bool previous, struct bytes *ret) {
    struct watches *watches = service->watches;
    const struct loaded_entries *loaded = &watches->loaded[previous];
    const struct log_entry *entry = member_find_entry(service->member, index);
    struct member_view view;

    if (!entry && index >= loaded->first_index && index < loaded->first_index + loaded->count)
        entry = &loaded->entries[index - loaded->first_index];
    if (entry) {
        *ret = (struct bytes){entry->data, entry->size};
        return 0;
    }
    member_get_view(service->member, &view);
    if (index < view.first_index || (index == loaded->first_index && loaded->count == 0))
        return ERROR_COMPACTED;
    if (watches->missing.index == 0 || place_is_before(of, watches->missing.of)) {
        watches->missing.of = of;
        watches->missing.index = index;
        watches->missing.previous = previous;
    }
    return -EAGAIN;
}

static void forget_loaded(struct loaded_entries *loaded) {
    free(loaded->entries);
    *loaded = (struct loaded_entries){0};
}

/* Values are mostly wanted one after the other, previous ones are anywhere. */
static void load_missing(struct service *service) {
    struct watches *watches = service->watches;
    bool previous = watches->missing.previous;
    struct loaded_entries *loaded = &watches->loaded[previous];

    forget_loaded(loaded);
    loaded->first_index = watches->missing.index;
    watches->loading = loaded;
    watches->read_log(watches->log_data, loaded->first_index, previous ? 1 : LOAD_ENTRIES,
                      LOAD_BYTES);
}

void service_set_log(struct service *service, service_read_log read, void *data) {
    service->watches->read_log = read;
    service->watches->log_data = data;
}

void service_log_read(struct service *service, struct log_entry *entries, size_t count) {
    struct watches *watches = service->watches;
    struct loaded_entries *loaded = TAKE(watches->loading);

    loaded->entries = entries;
    loaded->count = count;
    watch_history_advance(service);
}

/* ---- a piece of the history ---- */

/* Their first answer says that the history reaches back to them. */
static void begin_behind(struct service *service) {
    struct list *element = service->watches->behind.next;

    while (element != &service->watches->behind) {
        struct watch *watch = container_of(element, struct watch, link);
        Raftkv__V1__WatchResponse response = RAFTKV__V1__WATCH_RESPONSE__INIT;

        element = element->next;
        if (watch->begun)
            continue;
        watch->begun = true;
        response.revision = watch->next.revision - 1;
        watch_send(watch, &response);
    }
}

static void give(struct service *service, const struct history_job *history) {
    struct watches *watches = service->watches;
    struct watch_feed feed = {
        .changes = {history->changes.data, history->changes.size},
        .from = history->from,
        .last_revision = history->revision,
    };
    struct list behind, *element;

    watches->missing.index = 0;
    begin_behind(service);
    list_init(&behind);
    list_move(&behind, &watches->behind);
    watch_feed_give(service, &feed);
    /* Those that did not take everything are in the lists again. */
    while ((element = list_pop(&behind))) {
        struct watch *watch = container_of(element, struct watch, link);

        if (watch->next.revision <= history->revision &&
            !place_is_before(watch->next, history->from))
            watch->next = (struct change_place){history->revision + 1, 0};
        if (DEFECT(WATCH_SKIPS_AT_THE_SWITCH))
            watch->next.revision = watches->newest + 1;
        watch_settle(watch);
    }
}

static void end_lost(struct service *service, uint64_t first_revision) {
    struct list *element = service->watches->behind.next;

    while (element != &service->watches->behind) {
        struct watch *watch = container_of(element, struct watch, link);

        element = element->next;
        if (watch->next.revision < first_revision)
            watch_end_compacted(watch);
    }
}

static void end_unreadable(struct service *service, int error) {
    struct failure failure;

    failure_set(&failure, error == -ENOSPC ? ERROR_NO_SPACE : ERROR_INTERNAL,
                "Member %s cannot read its history: %s. Resume the watch on another member.",
                service->identity->name, strerror(-error));
    while (!list_empty(&service->watches->behind)) {
        struct watch *watch = container_of(service->watches->behind.next, struct watch, link);

        watch_end(watch, &failure, watch->next.revision);
    }
    if (error != -ENOSPC)
        service->node->state_failed(service->node->data, error);
}

static void run_history(struct job *job) {
    struct history_job *history = container_of(job, struct history_job, job);

    history->result = kv_read_changes(history->state, history->from, PIECE_BYTES, &history->changes,
                                      &history->revision);
}

static void history_done(struct job *job) {
    struct history_job *history = container_of(job, struct history_job, job);
    struct service *service = history->service;

    if (service) {
        service->watches->history_job = NULL;
        if (history->result == 0)
            give(service, history);
        else if (history->result == ERROR_COMPACTED)
            end_lost(service, history->revision);
        else
            end_unreadable(service, history->result);
        if (service->watches->missing.index)
            load_missing(service);
        else
            watch_history_advance(service);
    }
    buffer_deinit(&history->changes);
    free(history);
}

static struct change_place farthest_behind(const struct watches *watches) {
    struct change_place first = {UINT64_MAX, 0};

    for (struct list *element = watches->behind.next; element != &watches->behind;
         element = element->next) {
        const struct watch *watch = container_of(element, struct watch, link);

        if (place_is_before(watch->next, first))
            first = watch->next;
    }
    return first;
}

void watch_history_advance(struct service *service) {
    struct watches *watches = service->watches;
    struct history_job *history;

    watch_progress_answer(service);
    if (watches->history_job || watches->loading)
        return;
    if (list_empty(&watches->behind)) {
        forget_loaded(&watches->loaded[0]);
        forget_loaded(&watches->loaded[1]);
        return;
    }
    history = xcalloc(1, sizeof *history);
    history->job = (struct job){.run = run_history, .done = history_done};
    history->service = service;
    history->state = service->state;
    history->from = farthest_behind(watches);
    watches->history_job = history;
    service->host->submit(service->host, LANE_STATE, &history->job);
}

void watch_history_deinit(struct service *service) {
    struct watches *watches = service->watches;

    if (watches->history_job)
        watches->history_job->service = NULL;
    forget_loaded(&watches->loaded[0]);
    forget_loaded(&watches->loaded[1]);
}
