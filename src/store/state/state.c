/* Opening and closing the state. */
#include "store/state/state_internal.h"

#include <endian.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "base/check.h"
#include "base/limits.h"
#include "store/state/page_journal.h"
#include "store/state/state_cursor.h"
#include "store/fs/sync.h"

enum {
    CACHE_SIZE_DEFAULT = 16 * 1024 * 1024,
    STAGED_CACHE_SIZE = 1024 * 1024, /* only its few records about itself are written */
};

#define FIRST_DIRECTORY "state-1"

static int open_environment(struct state *state) {
    DB_ENV *environment;
    int r;

    r = state_create_environment(state, &environment);
    if (r < 0)
        return r;
    state->environment = environment;
    r = state_set_cache(environment, state->cache_size);
    if (r == 0)
        r = environment->set_flags(environment, DB_TXN_NOSYNC, 1);
    if (r == 0)
        r = environment->log_set_config(environment, DB_LOG_AUTO_REMOVE, 1);
    if (r == 0)
        r = environment->open(environment, state->environment_directory,
                              DB_CREATE | DB_RECOVER | DB_PRIVATE | DB_THREAD | DB_INIT_MPOOL |
                                  DB_INIT_LOG | DB_INIT_TXN,
                              0600);
    if (r == 0)
        r = state_spread_checkpoints(environment, true);
    return state_error(r);
}

/* The order and the prefixes that Berkeley DB has by itself. Its own functions look at one byte
 * after the other, and take a tenth of the time of a put. */
static int compare_keys(DB *tree, const DBT *a, const DBT *b) {
    (void)tree;
    return bytes_compare((struct bytes){a->data, a->size}, (struct bytes){b->data, b->size});
}

/* How many bytes of the greater key b tell it from a. */
static size_t measure_prefix(DB *tree, const DBT *a, const DBT *b) {
    const uint8_t *left = a->data, *right = b->data;
    size_t same = 0;

    (void)tree;
    while (same < a->size && same < b->size && left[same] == right[same])
        same++;
    return same < b->size ? same + 1 : same;
}

static int open_tree(struct state *state, const char *name, DB **ret) {
    DB *tree;
    int r;

    r = db_create(&tree, state->environment, 0);
    if (r != 0)
        return state_error(r);
    r = tree->set_pagesize(tree, STATE_PAGE_SIZE);
    if (r == 0)
        r = tree->set_flags(tree, DB_CHKSUM);
    if (r == 0)
        r = tree->set_bt_compare(tree, compare_keys);
    if (r == 0)
        r = tree->set_bt_prefix(tree, measure_prefix);
    if (r == 0)
        r = tree->open(tree, NULL, name, NULL, DB_BTREE, DB_CREATE | DB_AUTO_COMMIT | DB_THREAD,
                       0600);
    if (r != 0) {
        tree->close(tree, DB_NOSYNC);
        return state_error(r);
    }
    *ret = tree;
    return 0;
}

/* Reads a record of numbers, then bytes, from `meta`: ERROR_NOT_FOUND when there is none. */
static int read_meta(struct state *state, const char *name, uint64_t *numbers, size_t count,
                     struct buffer *rest) {
    size_t head = count * sizeof *numbers;
    int r;

    r = state_read(state, STATE_TREE_META, (struct bytes){(const uint8_t *)name, strlen(name)},
                   UINT32_MAX, &state->value);
    if (r != 0)
        return r;
    if (state->value.size < head || (!rest && state->value.size != head))
        return -EIO;
    for (size_t i = 0; i < count; i++) {
        memcpy(&numbers[i], state->value.data + i * sizeof *numbers, sizeof *numbers);
        numbers[i] = le64toh(numbers[i]);
    }
    if (rest) {
        rest->size = 0;
        buffer_append(rest, state->value.data + head, state->value.size - head);
    }
    return 0;
}

/* A version that knows no history has gone on without it, or the state came from elsewhere: it
 * begins anew. */
static int load_history(struct state *state) {
    uint64_t reach[2] = {0};
    int r = read_meta(state, STATE_META_HISTORY, reach, 2, NULL);

    if (r < 0)
        return r;
    state->history_first =
        r == 0 && reach[1] == state->applied_index ? reach[0] : state->applied_index + 1;
    return 0;
}

static int load_meta(struct state *state, uint64_t *ret_format) {
    uint64_t applied[2] = {0}, protocol = 0;
    int r;

    r = read_meta(state, STATE_META_FORMAT, ret_format, 1, NULL);
    if (r != 0)
        return r;
    r = read_meta(state, STATE_META_APPLIED, applied, 2, NULL);
    if (r < 0)
        return r;
    state->applied_index = applied[0];
    state->applied_term = applied[1];
    state->merged_index = applied[0];
    r = read_meta(state, STATE_META_INSTALLED, &state->installed_index, 1, NULL);
    if (r < 0)
        return r;
    r = read_meta(state, STATE_META_KEYS, &state->key_count, 1, NULL);
    if (r < 0)
        return r;
    r = read_meta(state, STATE_META_PROTOCOL, &protocol, 1, NULL);
    if (r < 0)
        return r;
    state->protocol = (uint32_t)protocol;
    r = load_history(state);
    if (r < 0)
        return r;
    r = read_meta(state, STATE_META_CONFIGURATION, &state->configuration_index, 1,
                  &state->configuration);
    return r < 0 ? r : 0;
}

static int unusable(struct state *state, int error, struct failure *failure) {
    return failure_set(failure, error == -ENOSPC ? ERROR_NO_SPACE : ERROR_INTERNAL,
                       "The state in %s can't be opened: %s%s%s. " STATE_REJOIN,
                       state->environment_directory, strerror(-error),
                       state->message[0] ? ": " : "", state->message);
}

static int sync_tree(const struct state *state, const char *name) {
    _cleanup_free_ char *path = xasprintf("%s/%s", state->environment_directory, name);

    return store_sync_file(path);
}

/*
 * The name that makes a new state the current one comes last, when all of it is durable. Berkeley
 * DB's checkpoint syncs only files that it has changed since it made them.
 */
static int make_current(struct state *state) {
    int r = sync_tree(state, STATE_KEYS);

    if (r == 0)
        r = sync_tree(state, STATE_META);
    if (r == 0)
        r = store_sync_directory(state->environment_directory);
    if (r == 0)
        r = store_sync_directory(state->directory);
    if (r == 0)
        r = state_write_current(state->directory, FIRST_DIRECTORY);
    return r;
}

/* Writes the first records of a new state. */
static int initialise(struct state *state, struct failure *failure) {
    uint64_t durable;
    int r;

    r = state_begin(state);
    if (r == 0) {
        state_write_meta(state, STATE_META_FORMAT, (uint64_t[]){STATE_FORMAT}, 1, NULL);
        r = state_commit(state, 0, 0);
    }
    if (r == 0)
        r = state_checkpoint(state, &durable);
    if (r == 0)
        r = make_current(state);
    if (r < 0)
        return failure_set(failure, ERROR_INTERNAL, "Can't create the state in %s: %s.",
                           state->environment_directory, strerror(-r));
    return 0;
}

static int make_directory(const char *path, struct failure *failure) {
    if (mkdir(path, 0700) < 0 && errno != EEXIST)
        return failure_set(failure, ERROR_INTERNAL, "Can't create the directory %s: %s.", path,
                           strerror(errno));
    return 0;
}

/*
 * Without `current` there is either nothing yet, or what a start left that was cut short: that one
 * said so before it made anything, and nothing of it is worth keeping. Berkeley DB can't always
 * recover a tree whose making was interrupted twice.
 */
static int make_first_directory(struct state *state, struct failure *failure) {
    int r = state_begin_first(state->directory, FIRST_DIRECTORY);

    if (r == -EEXIST)
        return failure_set(
            failure, ERROR_INTERNAL,
            "%s/current is missing, but the directory contains state data. " STATE_REJOIN,
            state->directory);
    if (r < 0)
        return failure_set(failure, r == -ENOSPC ? ERROR_NO_SPACE : ERROR_INTERNAL,
                           "Can't create the state in %s: %s.", state->environment_directory,
                           strerror(-r));
    return 0;
}

/* Finds the environment's directory; *ret_new when no state was completed here yet. */
static int find_environment(struct state *state, bool *ret_new, struct failure *failure) {
    _cleanup_free_ char *name = NULL;
    struct stat status;
    int r;

    r = state_read_current(state->directory, &name, failure);
    *ret_new = r == -ENOENT;
    if (r != 0 && r != -ENOENT)
        return r;
    state->environment_directory =
        xasprintf("%s/%s", state->directory, name ? name : FIRST_DIRECTORY);
    if (*ret_new)
        return make_first_directory(state, failure);
    if (stat(state->environment_directory, &status) < 0)
        return failure_set(failure, ERROR_INTERNAL,
                           "%s (named in %s/current) can't be used: %s. " STATE_REJOIN,
                           state->environment_directory, state->directory, strerror(errno));
    return 0;
}

static int open_pages(struct state *state) {
    int r = page_journal_open(&state->pages, state->environment_directory, state->journal_pages);

    if (r == -EPROTONOSUPPORT)
        snprintf(state->message, sizeof state->message,
                 "its page journal was written by a newer version of raftkvd");
    else if (r < 0)
        snprintf(state->message, sizeof state->message, "its page journal can't be used");
    return r;
}

/* The pages come first: Berkeley DB has to find them whole. */
static int open_trees(struct state *state) {
    int r;

    r = open_pages(state);
    if (r == 0)
        r = open_environment(state);
    if (r == 0)
        r = open_tree(state, STATE_KEYS, &state->keys);
    if (r == 0)
        r = open_tree(state, STATE_META, &state->meta);
    return r;
}

/* The tail is cut before recovery, because recovery itself appends to the log. */
int state_open_environment(struct state *state, bool new, struct failure *failure) {
    uint64_t format = 0;
    int r;

    r = state_cut_tail(state, failure);
    if (r != 0)
        return r;
    r = open_trees(state);
    if (r < 0)
        return unusable(state, r, failure);
    r = load_meta(state, &format);
    if (r < 0)
        return unusable(state, r, failure);
    check(!new || r == ERROR_NOT_FOUND);
    if (r == ERROR_NOT_FOUND && !new)
        return failure_set(
            failure, ERROR_INTERNAL,
            "The state in %s is damaged: its format record is missing. " STATE_REJOIN,
            state->environment_directory);
    if (r == 0 && (format < STATE_FORMAT || format > STATE_FORMAT_OF_LEASE_CHECKPOINTS))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The state in %s has format %" PRIu64
                           ", but this raftkvd reads formats up to %d only. " STATE_REJOIN,
                           state->environment_directory, format, STATE_FORMAT_OF_LEASE_CHECKPOINTS);
    state_measure_room(state);
    return new ? initialise(state, failure) : 0;
}

static struct state *new_state(const char *directory, size_t cache_size) {
    struct state *state = xcalloc(1, sizeof *state);

    pthread_mutex_init(&state->message_lock, NULL);
    pthread_mutex_init(&state->environment_lock, NULL);
    state->directory = xstrdup(directory);
    state->cache_size = cache_size ? cache_size : CACHE_SIZE_DEFAULT;
    state->log_file_size = STATE_LOG_FILE_SIZE;
    state->tables[STATE_ACTIVE] = table_new();
    return state;
}

static void free_state(struct state *state) {
    state_lose_snapshots(state);
    pthread_mutex_destroy(&state->message_lock);
    pthread_mutex_destroy(&state->environment_lock);
    for (size_t i = 0; i < STATE_TABLES; i++)
        table_free(state->tables[i]);
    buffer_deinit(&state->configuration);
    buffer_deinit(&state->pending_configuration);
    buffer_deinit(&state->record);
    buffer_deinit(&state->key);
    buffer_deinit(&state->value);
    free(state->environment_directory);
    free(state->directory);
    free(state);
}

/* Berkeley DB closes the files of an environment that has panicked, but keeps its memory. */
struct state *state_abandon(struct state *state) {
    if (!state)
        return NULL;
    if (state->environment) {
        state->environment->set_flags(state->environment, DB_PANIC_ENVIRONMENT, 1);
        state->environment->close(state->environment, 0);
    }
    page_journal_close(state->pages);
    state_forget_all(state);
    free_state(state);
    return NULL;
}

static bool close_trees(struct state *state) {
    DB *meta = TAKE(state->meta), *keys = TAKE(state->keys);
    int r = 0;

    if (meta)
        r = meta->close(meta, DB_NOSYNC);
    if (r != DB_RUNRECOVERY && keys)
        r = keys->close(keys, DB_NOSYNC);
    return r != DB_RUNRECOVERY;
}

bool state_close_environment(struct state *state) {
    state_forget_all(state);
    if (state->environment) {
        state_abort(state);
        state_drop_backlog(state);
        if (!close_trees(state))
            return false;
        /* Berkeley DB would close the log first, and then write the pages: also those whose records
         * the log has found no space for. (Not before the trees are closed, which may read the log:
         * nothing is read any more either.) */
        state->environment->set_flags(state->environment, DB_NOFLUSH, 1);
        state->environment->close(state->environment, 0);
    }
    state->pages = page_journal_close(state->pages);
    state->environment = NULL;
    state->applied_index = 0;
    state->applied_term = 0;
    state->installed_index = 0;
    state->key_count = 0;
    state->merged_index = 0;
    state->protocol = 0;
    state->configuration_index = 0;
    return true;
}

/* Closes without a checkpoint. */
static void close_and_free(struct state *state) {
    if (state_close_environment(state))
        free_state(state);
    else
        state_abandon(state);
}

struct state *state_close(struct state *state) {
    uint64_t durable;

    if (!state)
        return NULL;
    if (state->environment) {
        state_abort(state);
        state_spread_checkpoints(state->environment, false);
        /* Should it fail, the next start applies again what is not in the state. */
        (void)state_checkpoint(state, &durable);
    }
    close_and_free(state);
    return NULL;
}

static void remove_leftovers(struct state *state) {
    const char *current = strrchr(state->environment_directory, '/') + 1;
    int r = state_remove_leftovers(state->directory, current);

    if (r < 0)
        state_say_left_over(state->directory, r);
}

int state_open(struct state **ret, const struct state_options *options, struct failure *failure) {
    struct state *state;
    bool new;
    int r;

    r = make_directory(options->directory, failure);
    if (r != 0)
        return r;
    store_sync_init();
    state = new_state(options->directory, options->cache_size);
    if (options->log_file_size != 0)
        state->log_file_size = options->log_file_size;
    state->journal_pages = options->journal_pages;
    r = find_environment(state, &new, failure);
    if (r == 0)
        r = state_open_environment(state, new, failure);
    if (r != 0) {
        close_and_free(state);
        return r;
    }
    remove_leftovers(state);
    state->merges_later = options->merges_later;
    *ret = state;
    return 0;
}

int state_open_staged(struct state **ret, const char *directory, const char *name,
                      char *ret_message, size_t size) {
    struct state *state = new_state(directory, STAGED_CACHE_SIZE);
    int r;

    store_sync_init();
    state->environment_directory = xasprintf("%s/%s", directory, name);
    r = open_trees(state);
    if (r != 0) {
        state_last_message(state, ret_message, size);
        close_and_free(state);
        return r;
    }
    *ret = state;
    return 0;
}

int state_try_staged(const char *directory, const char *name, char *ret_message, size_t size) {
    struct state *state = new_state(directory, STAGED_CACHE_SIZE);
    struct failure failure;
    int r;

    state->environment_directory = xasprintf("%s/%s", directory, name);
    r = state_open_environment(state, false, &failure);
    state_last_message(state, ret_message, size);
    close_and_free(state);
    if (r == 0)
        return 0;
    return r == ERROR_NO_SPACE ? -ENOSPC : -EIO;
}

void state_applied(const struct state *state, uint64_t *ret_index, uint64_t *ret_term) {
    *ret_index = state->applied_index;
    *ret_term = state->applied_term;
}

void state_configuration(const struct state *state, uint64_t *ret_index, const uint8_t **ret_data,
                         size_t *ret_size) {
    *ret_index = state->configuration_index;
    *ret_data = state->configuration_index ? state->configuration.data : NULL;
    *ret_size = state->configuration_index ? state->configuration.size : 0;
}

uint32_t state_protocol(const struct state *state) {
    return atomic_load(&state->protocol);
}

uint64_t state_installed_index(const struct state *state) {
    return state->installed_index;
}
