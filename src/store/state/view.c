/*
 * Views, and the memory that the state machine attaches to a state or view.
 *
 * Reader lanes read the active table (the recent writes in memory) without a lock. That is safe
 * because the state lane only adds versions to the table, and publishes each one atomically. Of the
 * state's cache, they use only the file blocks: the cached rows belong to the latest revision,
 * which may be newer than the reader's view.
 */
#include "store/state/state_internal.h"

#include "base/check.h"

struct state_memory *state_memory(struct state *state) {
    return &state->memory;
}

struct state_memory *state_lasting_memory(struct state *state) {
    return &state->lasting_memory;
}

static void free_memory(struct state_memory *memory) {
    struct state_memory old = *memory;

    *memory = (struct state_memory){0};
    if (old.data)
        old.free(old.data);
}

void state_forget(struct state *state) {
    free_memory(&state->memory);
    state->lasting_memory.in_doubt = true;
}

void state_release_content(struct state *state) {
    free_memory(&state->memory);
    free_memory(&state->lasting_memory);
    found_row_deinit(&state->found);
    file_cursor_deinit(&state->value);
    buffer_deinit(&state->name);
    state->reader.ahead = read_ahead_free(state->reader.ahead);
    for (size_t i = 0; i < STATE_TABLES; i++)
        state->tables[i] = table_unref(state->tables[i]);
    state->layout = layout_unref(state->layout);
}

/* ---- the owner ---- */

void state_init_views(struct state *state) {
    pthread_rwlockattr_t attributes;

    /* Prefer writers. Otherwise overlapping readers could keep a received state from being
     * installed. */
    pthread_rwlockattr_init(&attributes);
    pthread_rwlockattr_setkind_np(&attributes, PTHREAD_RWLOCK_PREFER_WRITER_NONRECURSIVE_NP);
    pthread_rwlock_init(&state->in_use, &attributes);
    pthread_rwlockattr_destroy(&attributes);
    pthread_mutex_init(&state->views_lock, NULL);
    list_init(&state->views);
}

void state_enter_views(struct state *owner) {
    pthread_rwlock_rdlock(&owner->in_use);
}

void state_leave_views(struct state *owner) {
    pthread_rwlock_unlock(&owner->in_use);
}

void state_detach_views(struct state *state) {
    pthread_rwlock_wrlock(&state->in_use);
    pthread_mutex_lock(&state->views_lock);
    for (struct list *each = state->views.next; each != &state->views; each = each->next) {
        struct state *view = container_of(each, struct state, views);

        state_release_content(view);
        view->is_stale = true;
    }
    state->layouts++;
    pthread_mutex_unlock(&state->views_lock);
    pthread_rwlock_unlock(&state->in_use);
}

void state_deinit_views(struct state *state) {
    for (struct list *each; (each = list_pop(&state->views));)
        container_of(each, struct state, views)->owner = NULL;
    pthread_mutex_destroy(&state->views_lock);
    pthread_rwlock_destroy(&state->in_use);
}

/* ---- views ---- */

static struct state_memory copy_memory(const struct state_memory *memory) {
    struct state_memory copy = *memory;

    if (copy.data)
        copy.data = copy.copy(copy.data);
    return copy;
}

static void share_content(struct state *view, struct state *state) {
    view->layout = layout_ref(state->layout);
    for (size_t i = 0; i < STATE_TABLES && state->tables[i]; i++)
        view->tables[i] = table_ref(state->tables[i]);
    view->memory = copy_memory(&state->memory);
    view->lasting_memory = copy_memory(&state->lasting_memory);
    view->visible = state->visible;
    if (state != state->owner)
        return;
    table_sort(view->tables[STATE_ACTIVE]);
    view->visible = table_savepoint(view->tables[STATE_ACTIVE]);
}

struct state *state_view_open(struct state *state) {
    struct state *view = xcalloc(1, sizeof *view), *owner = state->owner;

    check(owner && !state->in_transaction);
    view->owner = owner;
    view->header = state->header;
    view->protocol = state->protocol;
    view->pinned = state->pinned;
    view->commits = state->commits;
    view->layouts = state->layouts;
    view->flushes = state->flushes;
    view->reader = (struct file_reader){.pages = state->reader.pages, .cache = state->reader.cache};
    view->value.reader = &view->reader;
    buffer_append(&view->configuration, state->configuration.data, state->configuration.size);

    pthread_mutex_lock(&owner->views_lock);
    list_append(&owner->views, &view->views);
    view->is_stale = state->is_stale;
    if (state->layout)
        share_content(view, state);
    pthread_mutex_unlock(&owner->views_lock);
    return view;
}

struct state *state_view_close(struct state *view) {
    struct state *owner = view ? view->owner : NULL;

    if (owner) {
        pthread_mutex_lock(&owner->views_lock);
        list_remove(&view->views);
        state_release_content(view);
        pthread_mutex_unlock(&owner->views_lock);
        /* The next step may now be able to unlink the files that the view has held. */
        if (state_view_is_outdated(view))
            owner->maintenance.wants_merge = true;
    }
    if (view)
        buffer_deinit(&view->configuration);
    free(view);
    return NULL;
}

void state_view_read_once(struct state *view) {
    const struct layout *layout = view->layout;

    view->reads_once = true;
    if (layout)
        view->reader.ahead = read_ahead_new(view->reader.pages, layout->values.count,
                                            layout->header.live_bytes >
                                                layout_totals(layout, FILE_VALUES).weight / 2);
}

bool state_view_is_stale(const struct state *view) {
    return view->is_stale;
}

bool state_view_is_outdated(const struct state *view) {
    return view->layouts != view->owner->layouts;
}

uint64_t state_flushes(const struct state *state) {
    return state->flushes;
}

void state_refuse_waiting(struct state *state, size_t bytes) {
    state->reader.refuses_from = bytes;
}

void state_begin_attempt(struct state *state) {
    enum { ATTEMPT_WORK = 1024 };

    state->reader.attempt = (struct read_attempt){.active = true, .work = ATTEMPT_WORK};
}

bool state_attempt_failed(const struct state *state) {
    return state->reader.attempt.failed;
}

bool state_end_attempt(struct state *state) {
    bool failed = state_attempt_failed(state);

    state->reader.attempt = (struct read_attempt){0};
    return !failed;
}
