#include "store/state/state_internal.h"

#include <sys/param.h>

#include "base/check.h"
#include "store/fs/space.h"
#include "store/lsm/manifest.h"
#include "store/state/current.h"
#include "store/state/open_files.h"

enum {
    /* Writing a row costs about as much as skipping SKIPS_PER_ROW rows. A step costs about as much
     * as writing ROWS_PER_STEP rows. */
    SKIPS_PER_ROW = 8,
    ROWS_PER_STEP = 4096,
    MERGE_STEPS_MIN = 2,
    RUNS_TOLERATED = 10,
};

/* ---- what is due ---- */

static unsigned count_merge_steps(const struct state *state) {
    unsigned steps = MERGE_STEPS_MIN;

    if (state->stats.runs > RUNS_TOLERATED)
        steps += (unsigned)state->stats.runs - RUNS_TOLERATED;
    return state->garbage_bytes > state->file_bytes / 3 ? 3 * steps : steps;
}

static bool changes_header(const struct lsm_header *now, const struct lsm_header *stored) {
    return now->floor != stored->floor || now->protocol != stored->protocol ||
           now->configuration_index != stored->configuration_index;
}

struct state_backlog state_get_backlog(const struct state *state) {
    return (struct state_backlog){
        .durable_index = state->layout ? state->layout->header.applied_index : 0,
        .weight = state->has_commits ? MAX(state_weight(state), 1) : 0,
        .copied = state->layout ? table_inherited_bytes(state->tables[STATE_ACTIVE]) : 0,
        .merge_weight = state->sizes.file,
        .merge_steps = count_merge_steps(state),
        .changes_header = state->layout && changes_header(&state->header, &state->layout->header),
    };
}

/* A view only counts the skipped rows. The next scan of the state that owns the view decides
 * whether to flush or merge. */
void state_count_skipped(struct state *state, uint64_t in_tables, uint64_t in_files) {
    struct maintenance *maintenance = &state->owner->maintenance;
    uint64_t keys;

    if (in_tables > 0 || in_files > 0) {
        maintenance->skipped_in_tables += in_tables;
        maintenance->skipped_in_files += in_files;
    }
    if (state != state->owner)
        return;
    keys = table_keys(state->tables[STATE_ACTIVE]);
    if (maintenance->skipped_in_tables > SKIPS_PER_ROW * (keys + ROWS_PER_STEP))
        maintenance->wants_flush = true;
    if (maintenance->skipped_in_files >
        SKIPS_PER_ROW * (maintenance->rows_in_runs + ROWS_PER_STEP)) {
        maintenance->skipped_in_files = 0;
        maintenance->merges_all = true;
        maintenance->wants_merge = true;
    }
}

bool state_wants_flush(const struct state *state) {
    return state->maintenance.wants_flush;
}

bool state_wants_merge(const struct state *state) {
    return state->maintenance.wants_merge;
}

uint64_t state_step_progress(const struct state *state) {
    return state->maintenance.progress;
}

/* ---- preparing ---- */

static void freeze(struct state *state) {
    struct maintenance *maintenance = &state->maintenance;
    struct table *table = state->tables[STATE_ACTIVE];

    table_sort(table);
    state->tables[STATE_FROZEN] = table;
    state->tables[STATE_ACTIVE] =
        table_create(table_next_value_id(table), state->sizes.large_value);
    state->has_commits = false;
    maintenance->frozen_header = state->header;
    buffer_set(&maintenance->frozen_configuration, buffer_bytes(&state->configuration));
}

/* Closes the retired files that no reader uses, and queues them for unlinking. A file's space is
 * freed only when it is both closed and unlinked. */
static void close_retired_files(struct state *state) {
    struct file_list *retired = &state->maintenance.retired;

    for (size_t i = retired->count; i-- > 0;) {
        struct file *file = retired->items[i].file;

        if (file->references > 1)
            continue;
        pages_close(state->reader.pages, file);
        file_list_append(&state->maintenance.to_unlink, file);
        file_list_remove(retired, i);
    }
}

void state_prepare_step(struct state *state, const struct state_step_options *options) {
    struct maintenance *maintenance = &state->maintenance;
    struct file_totals retired = {0};
    struct layout *layout;

    check(!state->in_transaction && !maintenance->step.layout);
    maintenance->wants_merge = false;
    if (!state->layout)
        return;
    if (options->flush && !state->tables[STATE_FROZEN] && state->has_commits)
        freeze(state);
    close_retired_files(state);
    file_list_add_totals(&maintenance->retired, &retired);
    layout = layout_copy(state->layout);
    maintenance->flushes = options->flush && state->tables[STATE_FROZEN];
    if (maintenance->flushes) {
        layout->header = maintenance->frozen_header;
        buffer_set(&layout->configuration, buffer_bytes(&maintenance->frozen_configuration));
    }
    /* The step uses the floor in the manifest, because a crash would undo a later floor. */
    maintenance->step = (struct merge_step){
        .directory = state->path,
        .reader = &maintenance->reader,
        .sizes = state->sizes,
        .layout = layout,
        .floor = state_lower_to_pin(state, layout->header.floor),
        .mode = options->mode,
        .open_files_max = state_open_files_max(),
        .scratch = options->scratch,
        .held_by_views = retired.size,
        .merges_all = maintenance->merges_all,
        .progress = &maintenance->progress,
    };
    maintenance->merges_all = false;
}

/* ---- running ---- */

/* The kinds of file take turns, so that a long merge of keys does not delay garbage collection. */
static int merge_something(struct maintenance *maintenance) {
    static int (*const merges[FILE_KINDS])(struct merge_step *step) = {merge_keys, merge_history,
                                                                       merge_values};
    int r = 0;

    for (size_t i = 0; r == 0 && !maintenance->step.changed && i < FILE_KINDS; i++)
        r = merges[maintenance->turn++ % FILE_KINDS](&maintenance->step);
    return r;
}

/* Updates `current` before the first manifest of a newer format is written, so that earlier
 * releases refuse the state. */
static int raise_format(struct state *state) {
    int r;

    if (!state->maintenance.raises_format)
        return 0;
    r = state_write_current(state->directory, strrchr(state->path, '/') + 1);
    state->maintenance.raises_format = r < 0;
    return store_space_error(r);
}

static int run(struct state *state) {
    struct maintenance *maintenance = &state->maintenance;
    struct merge_step *step = &maintenance->step;
    struct file_totals created = {0};
    int r;

    step_unlink(step->directory, &maintenance->to_unlink);
    r = drop_expired_history(step);
    if (r == 0)
        r = maintenance->flushes ? flush_table(step, state->tables[STATE_FROZEN])
                                 : merge_something(maintenance);
    if (r == 0 && maintenance->flushes_active)
        r = flush_table(step, state->tables[STATE_ACTIVE]);
    drop_dead_values(step);
    if (r == 0 && step->changed)
        r = raise_format(state);
    if (r == 0 && step->changed)
        r = manifest_write(step->directory, step->layout);
    if (r == 0 && step->changed)
        maintenance->dropped = layout_dropped_files(state->layout, step->layout);
    file_list_add_totals(&step->created, &created);
    maintenance->written = created.size;
    step_end(step, r == 0);
    if (r != 0)
        file_list_clear_marks(&state->layout->values);
    return r;
}

static size_t count_avoidable_damage(const struct layout *layout) {
    return file_list_count_damaged(&layout->history) + file_list_count_damaged(&layout->values);
}

/* Runs the step. If a merge meets a damaged history or value file, it is abandoned, and the next
 * merge avoids that file. */
static int run_around_damage(struct state *state) {
    struct maintenance *maintenance = &state->maintenance;
    size_t known = count_avoidable_damage(state->layout);
    int r = run(state);

    if (r == 0 || maintenance->flushes || count_avoidable_damage(state->layout) == known)
        return r;
    maintenance->step.changed = false;
    maintenance->wants_merge = true;
    return 0;
}

static void clear_damage(const struct layout *layout) {
    _cleanup_(file_list_deinit) struct file_list files = layout_files(layout);

    for (size_t i = 0; i < files.count; i++)
        files.items[i].file->damaged = false;
}

void state_run_step(struct state *state) {
    pthread_mutex_lock(&state->maintenance.lock);
    if (state->maintenance.step.layout) {
        if (atomic_exchange(&state->error.has_passed, false))
            clear_damage(state->layout);
        state->maintenance.result = run_around_damage(state);
    }
    pthread_mutex_unlock(&state->maintenance.lock);
}

/* ---- finishing ---- */

static void adopt_layout(struct state *state, struct layout *layout) {
    struct maintenance *maintenance = &state->maintenance;

    layout_unref(state->layout);
    state->layout = layout;
    state->layouts++;
    saved_key_deinit(&state->absent);
    file_list_append_all(&maintenance->retired, &maintenance->dropped);
    file_list_deinit(&maintenance->dropped);
    if (maintenance->flushes) {
        state->tables[STATE_FROZEN] = table_unref(state->tables[STATE_FROZEN]);
        if (maintenance->flushes_active) {
            freeze(state);
            state->tables[STATE_FROZEN] = table_unref(state->tables[STATE_FROZEN]);
        }
        maintenance->skipped_in_tables = 0;
        maintenance->wants_flush = false;
        state->flushes++;
        state->stats.flushed_bytes += maintenance->written;
    } else {
        state->stats.merges++;
        state->stats.merged_bytes += maintenance->written;
    }
    maintenance->wants_merge = true;
    state_measure_files(state);
}

int state_finish_step(struct state *state) {
    struct maintenance *maintenance = &state->maintenance;
    struct layout *layout = TAKE(maintenance->step.layout);

    check(!state->in_transaction);
    maintenance->progress = 0;
    if (!layout) /* the state was replaced meanwhile */
        return state_check_open(state);
    maintenance->merges_all |= maintenance->step.merges_all;
    if (maintenance->result == 0 && maintenance->step.changed) {
        adopt_layout(state, layout);
        return 0;
    }
    layout_unref(layout);
    if (maintenance->result != 0 && maintenance->flushes)
        maintenance->wants_merge = true; /* a merge may free the space */
    if (maintenance->result == 0 && maintenance->step.lacks_scratch)
        return ERROR_NO_SPACE;
    return maintenance->result;
}

void state_reset_maintenance(struct state *state) {
    struct maintenance *maintenance = &state->maintenance;

    maintenance->step.layout = layout_unref(maintenance->step.layout);
    file_list_deinit(&maintenance->dropped);
    file_list_deinit(&maintenance->retired);
    file_list_deinit(&maintenance->to_unlink);
    buffer_deinit(&maintenance->frozen_configuration);
}

/* ---- on one thread ---- */

int state_take_step(struct state *state, const struct state_step_options *options) {
    state_prepare_step(state, options);
    state_run_step(state);
    return state_finish_step(state);
}

int state_flush_without_expired(struct state *state) {
    struct maintenance *maintenance = &state->maintenance;
    struct merge_step *step = &maintenance->step;
    int r;

    if (!state->tables[STATE_FROZEN] || state->header.floor <= maintenance->frozen_header.floor)
        return 0;
    state_prepare_step(state, &(struct state_step_options){.flush = true});
    step->layout->header = state->header;
    buffer_set(&step->layout->configuration, buffer_bytes(&state->configuration));
    step->floor = state_lower_to_pin(state, state->header.floor);
    maintenance->flushes_active = true;
    state_run_step(state);
    r = state_finish_step(state);
    maintenance->flushes_active = false;
    return r;
}

int state_flush(struct state *state) {
    int r = state_check_open(state);

    while (r == 0 && (state->has_commits || state->tables[STATE_FROZEN]))
        r = state_take_step(state, &(struct state_step_options){.flush = true});
    return r;
}

int state_maintain(struct state *state) {
    int r = state->table_bytes >= state->sizes.file ? state_flush(state) : 0;

    while (r == 0 && state_wants_merge(state)) {
        r = state_take_step(state, &(struct state_step_options){.scratch = UINT64_MAX});
        if (r == -ENOSPC)
            return 0;
    }
    return r;
}
