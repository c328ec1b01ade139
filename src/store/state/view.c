/* Views, and the memory that the state machine attaches to a state or view. */
#include "store/state/state_internal.h"

#include "base/check.h"
#include "base/defect.h"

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
    for (size_t i = 0; i < STATE_TABLES; i++)
        state->tables[i] = table_unref(state->tables[i]);
    state->layout = layout_unref(state->layout);
}

struct state *state_view_open(struct state *state) {
    struct state *view = xcalloc(1, sizeof *view);

    check(state->owner == state && !state->in_transaction);
    view->owner = state;
    list_append(&state->views, &view->views);
    view->header = state->header;
    view->protocol = state->protocol;
    view->value.reader = &state->reader;
    buffer_append(&view->configuration, state->configuration.data, state->configuration.size);
    if (!state->layout)
        return view;
    view->layout = layout_ref(state->layout);
    for (size_t i = 0; i < STATE_TABLES && state->tables[i]; i++)
        view->tables[i] = table_ref(state->tables[i]);
    view->visible =
        DEFECT(VIEW_SEES_LATER_WRITES) ? TABLE_LATEST : table_savepoint(view->tables[STATE_ACTIVE]);
    return view;
}

static void detach(struct state *view) {
    state_release_content(view);
    list_remove(&view->views);
    view->owner = NULL;
}

void state_detach_views(struct state *state) {
    while (!list_empty(&state->views))
        detach(container_of(state->views.next, struct state, views));
}

struct state *state_view_close(struct state *view) {
    if (!view)
        return NULL;
    if (view->owner && view->owner->maintenance.retired.count > 0)
        view->owner->maintenance.wants_merge = true;
    detach(view);
    buffer_deinit(&view->configuration);
    free(view);
    return NULL;
}
