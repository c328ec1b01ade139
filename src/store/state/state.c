/* Opens and closes the state. */
#include "store/state/state_internal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "store/fs/space.h"
#include "store/fs/sync.h"
#include "store/lsm/manifest.h"
#include "store/state/current.h"
#include "store/state/open_files.h"

enum {
    CACHE_SIZE_DEFAULT = 16 * 1024 * 1024,
    MERGE_CACHE_SHARE = 4,
    MERGE_FILES_MAX = 32,
};

#define FIRST_DIRECTORY "state-1"

static int read_layout(struct state *state, struct layout **ret, struct failure *failure) {
    /* Sync first: if the last process was killed, the manifest's name may not be durable yet. */
    int r = store_sync_directory(state->path);

    if (r < 0)
        return failure_set_damage(failure, ERROR_INTERNAL, store_damage_of(r, DAMAGE_STATE),
                                  DAMAGE_ADVICE, "%s (named in %s/current) can't be used: %s",
                                  state->path, state->directory, strerror(-r));
    r = manifest_read(state->path, ret);
    if (r == -EPROTONOSUPPORT)
        return state_refuse_newer(state->path, failure);
    if (r < 0)
        return failure_set_damage(failure, ERROR_INTERNAL, store_damage_of(r, DAMAGE_STATE),
                                  DAMAGE_ADVICE, "%s/" MANIFEST_NAME " %s: %s", state->path,
                                  r == -EBADMSG ? "is damaged" : "cannot be read",
                                  r == -EBADMSG ? "its contents are invalid" : strerror(-r));
    return 0;
}

static bool is_denied(const struct state *state, const struct file *file) {
    _cleanup_free_ char *path = file_path(file, state->path);

    return faccessat(AT_FDCWD, path, F_OK, AT_EACCESS) < 0 && errno == EACCES;
}

static int check_files(struct state *state, const struct layout *layout, struct failure *failure) {
    _cleanup_(file_list_deinit) struct file_list files = layout_files(layout);
    int r;

    for (size_t i = 0; i < files.count; i++) {
        const struct file *file = files.items[i].file;

        if (pages_check_size(state->reader.pages, file) < 0 && file->kind != FILE_HISTORY)
            return failure_set_damage(
                failure, ERROR_INTERNAL, file->damaged ? DAMAGE_STATE : DAMAGE_NONE,
                is_denied(state, file) ? "Check its owner and mode." : DAMAGE_ADVICE, "%s",
                state->error.message);
    }
    r = state_remove_unlisted(state->path, &files);
    if (r < 0)
        state_say_left_over(state->path, r);
    return 0;
}

/* Takes ownership of `path`. */
static void set_path(struct state *state, char *path) {
    state->path = path;
    state->reader.pages =
        pages_new(state->path, state_open_files_max() - MERGE_FILES_MAX, &state->error);
    pages_share(state->reader.pages);
    state->maintenance.reader.pages = pages_new(state->path, MERGE_FILES_MAX, &state->error);
}

static void set_layout(struct state *state, struct layout *layout) {
    state->layout = layout;
    state->header = layout->header;
    state->protocol = (uint32_t)layout->header.protocol;
    buffer_set(&state->configuration, buffer_bytes(&layout->configuration));
    state->tables[STATE_ACTIVE] = table_create(layout->next_value_id, state->sizes.large_value);
    state->maintenance.wants_merge = layout->next_file_number > 1;
    state_measure_files(state);
}

int state_load(struct state *state, const char *name, struct failure *failure) {
    struct layout *layout = NULL;
    int r;

    set_path(state, xasprintf("%s/%s", state->directory, name));
    r = read_layout(state, &layout, failure);
    if (!layout)
        return r;
    r = check_files(state, layout, failure);
    if (r == 0)
        set_layout(state, layout);
    else
        layout_unref(layout);
    return r;
}

void state_unload(struct state *state) {
    state_detach_views(state);
    state_reset_maintenance(state);
    state_release_content(state);
    block_cache_clear(&state->cache);
    state->reader.pages = pages_free(state->reader.pages);
    state->maintenance.reader.pages = pages_free(state->maintenance.reader.pages);
    free(TAKE(state->path));
    state->has_commits = false;
    state->error.damaged_file = 0;
    state->pinned = 0;
    saved_key_deinit(&state->absent);
    deleted_ranges_clear(&state->deleted);
}

static int create_first(const char *directory, struct failure *failure) {
    _cleanup_free_ char *path = xasprintf("%s/" FIRST_DIRECTORY, directory);
    int r = state_begin_first(directory, FIRST_DIRECTORY);

    if (r == -EEXIST)
        return failure_set_damage(failure, ERROR_INTERNAL, DAMAGE_STATE, DAMAGE_ADVICE,
                                  "%s/current is missing, but the directory contains state data",
                                  directory);
    if (r == 0) {
        struct layout *layout = layout_new();

        r = manifest_write(path, layout);
        layout_unref(layout);
    }
    if (r == 0)
        r = store_sync_directory(directory);
    if (r == 0)
        r = state_write_current(directory, FIRST_DIRECTORY);
    if (r < 0)
        return failure_set(failure, r == -ENOSPC ? ERROR_NO_SPACE : ERROR_INTERNAL,
                           "Can't create the state in %s: %s.", path, store_strerror(r));
    return 0;
}

static struct state *new_state(const struct state_options *options) {
    size_t cache_size = options->cache_size ?: CACHE_SIZE_DEFAULT;
    struct state *state = xcalloc(1, sizeof *state);

    state->owner = state;
    state_init_views(state);
    state->visible = TABLE_LATEST;
    state->value.reader = &state->reader;
    state->reader.cache = state->rows.blocks = &state->cache;
    state->maintenance.reader.cache = &state->maintenance.cache;
    state->directory = xstrdup(options->directory);
    state->sizes = lsm_sizes_for(options->file_size);
    deleted_ranges_init(&state->deleted, state->sizes.tombstones_per_seek);
    state->merges_later = options->merges_later;
    pthread_mutex_init(&state->error.lock, NULL);
    pthread_mutex_init(&state->maintenance.lock, NULL);
    block_cache_init(&state->cache, cache_size);
    block_cache_init(&state->maintenance.cache, cache_size / MERGE_CACHE_SHARE);
    return state;
}

int state_open(struct state **ret, const struct state_options *options, struct failure *failure) {
    _cleanup_free_ char *name = NULL;
    struct state *state;
    int r;

    r = store_mkdir(options->directory);
    if (r < 0 && r != -EEXIST)
        return failure_set(failure, ERROR_INTERNAL, "Can't create the directory %s: %s.",
                           options->directory, store_strerror(r));
    r = state_read_current(options->directory, &name, failure);
    if (r == -ENOENT) {
        name = xstrdup(FIRST_DIRECTORY);
        r = create_first(options->directory, failure);
    }
    if (r != 0)
        return r;
    state = new_state(options);
    r = state_load(state, name, failure);
    if (r != 0) {
        state_abandon(state);
        return r;
    }
    state->maintenance.raises_format = !state_has_latest_format(state->directory);
    r = state_remove_leftovers(state->directory, name);
    if (r < 0)
        state_say_left_over(state->directory, r);
    *ret = state;
    return 0;
}

struct state *state_open_unchecked(const char *path, struct layout *layout) {
    struct state *state =
        new_state(&(struct state_options){.directory = path, .merges_later = true});

    set_path(state, xstrdup(path));
    set_layout(state, layout);
    return state;
}

struct state *state_abandon(struct state *state) {
    if (!state)
        return NULL;
    state_unload(state);
    state_deinit_views(state);
    deleted_ranges_deinit(&state->deleted);
    block_cache_deinit(&state->cache);
    block_cache_deinit(&state->maintenance.cache);
    pthread_mutex_destroy(&state->error.lock);
    pthread_mutex_destroy(&state->maintenance.lock);
    buffer_deinit(&state->configuration);
    buffer_deinit(&state->pending_configuration);
    free(state->directory);
    free(state);
    return NULL;
}

/* Rewrites a lost or damaged manifest. Nothing can be read without the manifest, and once the state
 * is closed, it cannot be written from memory any more. */
static void restore_manifest(const struct state *state) {
    struct layout *stored = NULL;
    int r = manifest_read(state->path, &stored);

    layout_unref(stored);
    if (r == -ENOENT || r == -EBADMSG)
        (void)manifest_write(state->path, state->layout);
}

/* A failed flush is ignored, because the next start applies the missing entries again. */
struct state *state_close(struct state *state) {
    if (state && state->layout && !state->maintenance.step.layout) {
        state_abort(state);
        (void)state_flush(state);
        restore_manifest(state);
        step_unlink(state->path, &state->maintenance.retired);
    }
    return state_abandon(state);
}

void state_applied(const struct state *state, uint64_t *ret_index, uint64_t *ret_term) {
    *ret_index = state->header.applied_index;
    *ret_term = state->header.applied_term;
}

static const struct lsm_header *committed(const struct state *state) {
    return state->in_transaction ? &state->before_transaction.header : &state->header;
}

void state_configuration(const struct state *state, uint64_t *ret_index, const uint8_t **ret_data,
                         size_t *ret_size) {
    *ret_index = committed(state)->configuration_index;
    *ret_data = *ret_index ? state->configuration.data : NULL;
    *ret_size = *ret_index ? state->configuration.size : 0;
}

uint32_t state_protocol(const struct state *state) {
    return state->protocol;
}

uint64_t state_installed_index(const struct state *state) {
    return committed(state)->installed_index;
}

void state_last_message(struct state *state, char *ret, size_t size) {
    pthread_mutex_lock(&state->error.lock);
    snprintf(ret, size, "%s", state->error.message);
    pthread_mutex_unlock(&state->error.lock);
}

uint64_t state_take_damaged_file(struct state *state) {
    return atomic_exchange(&state->error.damaged_file, 0);
}

int state_damage_cause(const struct state *state) {
    return state->error.cause;
}

void state_forget_damage(struct state *state) {
    state->error.has_passed = true;
}
