/*
 * The loader collects the items in a table, and flushes it as a state does. It writes the manifest
 * last.
 *
 * The history's revisions are divided into periods. An old version first waits in the spool of the
 * period in which it ends. The spools are released to the table in order, each when
 * loader_add_changes() reaches its period. A spool that could fill a file is written at once, which
 * bounds the extra disk space and the work of loader_finish().
 */
#include "store/state/loader.h"

#include <sys/param.h>

#include "base/check.h"
#include "store/fs/files.h"
#include "store/fs/sync.h"
#include "store/lsm/manifest.h"
#include "store/state/current.h"
#include "store/state/spool.h"
#include "store/state/state_internal.h"

enum { OPEN_FILES_MAX = 16, CACHE_SIZE = 64 * 1024, MERGE_STEPS_PER_FLUSH = 3 };
enum { PERIODS = 32, SPOOL_BLOCKS_PER_FILE = 128 };

struct period {
    struct spool spool;
    /* These files join the layout only when the period is released, because each key's versions
     * must be in order across the history files. */
    struct file_list history;
};

struct loader {
    char *directory, *name, *path;
    struct lsm_sizes sizes;
    struct file_error error;
    struct block_cache cache;
    struct file_reader reader;
    struct layout *layout;
    struct table *table;
    struct period periods[PERIODS];
    uint64_t first_end, period_length; /* in revisions; the length is 0 until loader_announce() */
    size_t released;                   /* the number of released periods */
    struct period *writing;            /* the unreleased period whose versions are in the table */
    bool finished;
    bool current; /* the file `current` may name this state */
};

int loader_open(struct loader **ret, const struct state_options *options) {
    struct loader *loader;
    char *name;
    int r = state_make_next_directory(options->directory, &name);

    if (r < 0)
        return r;
    loader = xcalloc(1, sizeof *loader);
    loader->directory = xstrdup(options->directory);
    loader->name = name;
    loader->path = xasprintf("%s/%s", options->directory, name);
    loader->sizes = lsm_sizes_for(options->file_size);
    pthread_mutex_init(&loader->error.lock, NULL);
    loader->reader.pages = pages_new(loader->path, OPEN_FILES_MAX, &loader->error);
    loader->reader.cache = &loader->cache;
    block_cache_init(&loader->cache, CACHE_SIZE);
    loader->layout = layout_new();
    loader->table = table_create(loader->layout->next_value_id, loader->sizes.large_value);
    *ret = loader;
    return 0;
}

struct loader *loader_free(struct loader *loader) {
    if (!loader)
        return NULL;
    pages_free(loader->reader.pages);
    block_cache_deinit(&loader->cache);
    pthread_mutex_destroy(&loader->error.lock);
    layout_unref(loader->layout);
    table_unref(loader->table);
    for (size_t i = 0; i < PERIODS; i++) {
        spool_deinit(&loader->periods[i].spool);
        file_list_deinit(&loader->periods[i].history);
    }
    if (!loader->current)
        (void)store_remove_directory(loader->path); /* if this fails, the next start removes it */
    free(loader->directory);
    free(loader->name);
    free(loader->path);
    free(loader);
    return NULL;
}

const char *loader_path(const struct loader *loader) {
    return loader->path;
}

void loader_announce(struct loader *loader, uint32_t protocol, uint64_t first, uint64_t last) {
    check(loader->period_length == 0);
    loader->layout->header.protocol = protocol;
    loader->first_end = first;
    loader->period_length = (last - MIN(first, last)) / PERIODS + 1;
    for (size_t i = 0; i < PERIODS; i++)
        loader->periods[i].spool = (struct spool){
            .path = xasprintf("%s/spool-%zu", loader->path, i),
            .block_size = MAX(loader->sizes.file / SPOOL_BLOCKS_PER_FILE, loader->sizes.page),
        };
}

static int take_step(struct loader *loader, bool flushes) {
    struct merge_step step = {
        .directory = loader->path,
        .reader = &loader->reader,
        .sizes = loader->sizes,
        .layout = layout_copy(loader->layout),
        .scratch = UINT64_MAX,
    };
    int r = flushes ? flush_table(&step, loader->table) : merge_keys(&step);
    struct file_list dropped;

    if (r == 0 && !step.changed)
        r = merge_history(&step);
    step_end(&step, true);
    dropped = layout_dropped_files(loader->layout, step.layout);
    step_unlink(loader->path, &dropped);
    layout_unref(loader->layout);
    loader->layout = step.layout;
    return r;
}

static int flush(struct loader *loader) {
    size_t known = loader->layout->history.count;
    int r = take_step(loader, true);

    if (loader->writing && loader->layout->history.count > known) {
        file_list_append(&loader->writing->history, loader->layout->history.items[known].file);
        file_list_remove(&loader->layout->history, known);
    }
    table_unref(loader->table);
    loader->table = table_create(loader->layout->next_value_id, loader->sizes.large_value);
    for (size_t i = 0; r == 0 && i < MERGE_STEPS_PER_FLUSH; i++)
        r = take_step(loader, false);
    return r;
}

/* The table size at which to flush. Only current keys get large files: the history stays in small
 * ones, which expire one by one. */
static size_t table_limit(const struct loader *loader, const struct row_key *key) {
    return key->space == SPACE_KEYS && key->number == ROW_CURRENT
               ? lasting_value_file_size(loader->layout, &loader->sizes)
               : loader->sizes.file;
}

/* Each old version gets a node of its own, so the order of items does not matter. */
static int add(struct loader *loader, const struct row_key *key,
               const struct state_record *record) {
    struct table_node *node = table_node_for(loader->table, key, row_key_hash(key));
    struct row row;

    check(!loader->finished);
    if (table_node_latest(node, &row))
        return -EEXIST;
    table_add_version(loader->table, node, record, 0);
    table_keep(loader->table);
    if (key->number == ROW_CURRENT && table_node_latest(node, &row))
        lsm_header_count(&loader->layout->header, &row, 1);
    return table_bytes(loader->table) >= table_limit(loader, key) ? flush(loader) : 0;
}

static int add_row(void *loader, const struct row *row) {
    return add(loader, &row->key, &row->record);
}

static int flush_unless_empty(struct loader *loader) {
    return table_keys(loader->table) > 0 ? flush(loader) : 0;
}

static size_t period_of(const struct loader *loader, uint64_t end) {
    return MIN((end - MIN(end, loader->first_end)) / loader->period_length, PERIODS - 1);
}

static int write_period(struct loader *loader, struct period *period) {
    int r = flush_unless_empty(loader);

    loader->writing = period;
    if (r == 0)
        r = spool_drain(&period->spool, add_row, loader);
    if (r == 0)
        r = flush_unless_empty(loader);
    loader->writing = NULL;
    return r;
}

/* Releases all periods up to the one that contains `revision`. */
static int release_periods(struct loader *loader, uint64_t revision) {
    int r = 0;

    while (r == 0 && loader->period_length > 0 && loader->released <= period_of(loader, revision)) {
        struct period *period = &loader->periods[loader->released++];

        if (period->history.count > 0)
            r = flush_unless_empty(loader);
        file_list_append_all(&loader->layout->history, &period->history);
        if (r == 0)
            r = spool_drain(&period->spool, add_row, loader);
    }
    return r;
}

int loader_add_version(struct loader *loader, struct bytes key, const struct state_record *record,
                       uint64_t end) {
    const struct row row = {.key = {SPACE_KEYS, key, end}, .record = *record};
    struct period *period;
    int r;

    if (end <= record->modify_revision)
        return 0;
    if (end == STATE_CURRENT || loader->period_length == 0 ||
        period_of(loader, end) < loader->released)
        return add(loader, &row.key, record);
    period = &loader->periods[period_of(loader, end)];
    r = spool_add(&period->spool, &row);
    return r == 0 && period->spool.weight >= loader->sizes.file ? write_period(loader, period) : r;
}

int loader_add_shared(struct loader *loader, struct bytes name, struct bytes data) {
    return add(loader, &(struct row_key){SPACE_SHARED, name, ROW_CURRENT},
               &(struct state_record){.value = data.data, .value_size = data.size});
}

int loader_add_changes(struct loader *loader, struct change_place last, struct bytes changes) {
    uint64_t memory;
    struct row_key key = row_key_of_changes(last.revision, last.number, &memory);

    return release_periods(loader, last.revision)
               ?: add(loader, &key,
                      &(struct state_record){.value = changes.data, .value_size = changes.size});
}

int loader_finish(struct loader *loader, const struct loader_summary *summary) {
    int r = release_periods(loader, UINT64_MAX) ?: flush(loader);
    struct lsm_header *header = &loader->layout->header;

    header->applied_index = summary->applied_index;
    header->applied_term = summary->applied_term;
    header->installed_index = summary->installed_index;
    header->configuration_index = summary->configuration_index;
    header->protocol = MAX(header->protocol, summary->protocol);
    header->floor = summary->floor;
    header->complete_from = summary->complete_from;
    buffer_set(&loader->layout->configuration, summary->configuration);
    if (r == 0)
        r = lookup_history_bytes(&loader->reader, loader->layout, header->floor,
                                 &header->history_bytes);
    if (r == 0)
        r = manifest_write(loader->path, loader->layout);
    if (r == 0)
        r = store_sync_directory(loader->directory);
    loader->finished = r == 0;
    return r;
}

/* Writing the file `current` can fail after its rename has taken effect. If the file cannot even be
 * read, assume that it names this state. */
static bool may_be_current(const struct loader *loader) {
    _cleanup_free_ char *name = NULL;
    int r = state_read_current(loader->directory, &name, NULL);

    return r == 0 ? strcmp(name, loader->name) == 0 : r != ERROR_UNSUPPORTED && r != -ENOENT;
}

int loader_make_current(struct loader *loader, bool *ret_done) {
    int r;

    check(loader->finished && !loader->current);
    r = state_write_current(loader->directory, loader->name);
    *ret_done = loader->current = r == 0 || may_be_current(loader);
    return r;
}

static int replace(struct loader *loader, struct state *state, struct failure *failure) {
    _cleanup_free_ char *old = xstrdup(state->path);
    bool done;
    int r;

    r = loader_make_current(loader, &done);
    if (r != 0) {
        failure_set(failure, r == -ENOSPC && !done ? ERROR_NO_SPACE : ERROR_INTERNAL,
                    "Can't write %s/current: %s.", state->directory, strerror(-r));
        return done ? -EIO : r;
    }
    state_unload(state);
    if (state_load(state, loader->name, failure) != 0)
        return -EIO;
    r = store_remove_directory(old);
    if (r < 0 && r != -ENOENT)
        state_say_left_over(old, r);
    return 0;
}

int loader_switch(struct loader *loader, struct state *state, struct failure *failure) {
    int r;

    check(!state->in_transaction);
    pthread_mutex_lock(&state->maintenance.lock);
    r = replace(loader, state, failure);
    pthread_mutex_unlock(&state->maintenance.lock);
    return r;
}
