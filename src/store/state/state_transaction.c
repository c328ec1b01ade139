/* Changing the state: one transaction at a time, and the checkpoints that make them durable. */
#include "store/state/state_internal.h"

#include <endian.h>
#include <errno.h>
#include <string.h>

#include "base/check.h"
#include "base/limits.h"
#include "store/state/page_journal.h"
#include "store/state/state_cursor.h"
#include "store/fs/sync.h"

int state_begin(struct state *state) {
    check(!state->in_transaction);
    if (!state_is_open(state))
        return -EIO;
    state->pending_configuration_index = 0;
    state->pending_installed_index = 0;
    state->pending_key_count = state->key_count;
    state->pending_protocol = state->protocol;
    state->pending_history_first = 0;
    state->in_transaction = true;
    return 0;
}

int state_write(struct state *state, enum state_tree tree, struct bytes key, struct bytes value) {
    int r = state_keep_aside(state, tree, key);

    check(state->in_transaction);
    if (r == 0)
        table_put(state->tables[STATE_ACTIVE], (struct table_key){tree, key}, value);
    return r;
}

int state_remove(struct state *state, enum state_tree tree, struct bytes key, size_t size) {
    int r = state_keep_aside(state, tree, key);

    check(state->in_transaction);
    if (r != 0)
        return r;
    table_delete(state->tables[STATE_ACTIVE], (struct table_key){tree, key});
    state->active.replaced += size;
    if (tree == STATE_TREE_KEYS && state->pending_key_count > 0)
        state->pending_key_count--;
    return 0;
}

int state_remove_if_there(struct state *state, enum state_tree tree, struct bytes key) {
    int r = state_read(state, tree, key, 0, &state->record);

    return r != 0 ? r : state_remove(state, tree, key, state->last_read_size);
}

void state_encode_record(const struct state_record *record, struct buffer *ret) {
    uint64_t flags = record->lease != 0 ? STATE_RECORD_HAS_LEASE : 0;
    uint64_t header[4] = {htole64(record->create_revision), htole64(record->modify_revision),
                          htole64(record->version | flags), htole64(record->lease)};

    _Static_assert(sizeof header == STATE_RECORD_HEADER_SIZE_MAX, "the header of a record");
    ret->size = 0;
    buffer_reserve(ret, sizeof header + record->value_size);
    buffer_append(ret, header,
                  record->lease != 0 ? STATE_RECORD_HEADER_SIZE_MAX : STATE_RECORD_HEADER_SIZE);
    buffer_append(ret, record->value, record->value_size);
}

int state_put(struct state *state, const void *key, size_t key_size,
              const struct state_record *record) {
    if (record->version == 1)
        state->pending_key_count++;
    state_encode_record(record, &state->record);
    return state_write(state, STATE_TREE_KEYS, (struct bytes){key, key_size},
                       buffer_bytes(&state->record));
}

int state_delete(struct state *state, const void *key, size_t key_size) {
    return state_remove_if_there(state, STATE_TREE_KEYS, (struct bytes){key, key_size});
}

void state_write_meta(struct state *state, const char *name, const uint64_t *numbers, size_t count,
                      const struct buffer *rest) {
    struct table_key key = {STATE_TREE_META, {(const uint8_t *)name, strlen(name)}};

    check(state->in_transaction);
    state->record.size = 0;
    for (size_t i = 0; i < count; i++)
        buffer_append(&state->record, &(uint64_t){htole64(numbers[i])}, sizeof *numbers);
    if (rest)
        buffer_append(&state->record, rest->data, rest->size);
    table_put(state->tables[STATE_ACTIVE], key, buffer_bytes(&state->record));
}

void state_set_configuration(struct state *state, uint64_t index, const void *data, size_t size) {
    check(index > 0);
    state->pending_configuration_index = index;
    state->pending_configuration.size = 0;
    buffer_append(&state->pending_configuration, data, size);
    state_write_meta(state, STATE_META_CONFIGURATION, &index, 1, &state->pending_configuration);
}

static void adopt_configuration(struct state *state) {
    struct buffer old = state->configuration;

    if (state->pending_configuration_index == 0)
        return;
    state->configuration = state->pending_configuration;
    state->pending_configuration = old;
    state->configuration_index = state->pending_configuration_index;
}

void state_set_key_count(struct state *state, uint64_t count) {
    state->pending_key_count = count;
}

void state_set_installed(struct state *state, uint64_t index) {
    state->pending_installed_index = index;
    state_write_meta(state, STATE_META_INSTALLED, &index, 1, NULL);
}

void state_set_protocol(struct state *state, uint32_t protocol) {
    uint64_t format = protocol >= PROTOCOL_OF_LEASE_CHECKPOINTS ? STATE_FORMAT_OF_LEASE_CHECKPOINTS
                      : protocol >= PROTOCOL_OF_USERS           ? STATE_FORMAT_OF_USERS
                                                                : STATE_FORMAT_OF_LEASES;

    if (protocol <= state->pending_protocol)
        return;
    if (protocol >= PROTOCOL_OF_LEASES)
        state_write_meta(state, STATE_META_FORMAT, &format, 1, NULL);
    state->pending_protocol = protocol;
    state_write_meta(state, STATE_META_PROTOCOL, (uint64_t[]){protocol}, 1, NULL);
}

void state_begin_part(struct state *state) {
    check(state->in_transaction && !state->in_part);
    state->in_part = true;
    state->part_savepoint = table_savepoint(state->tables[STATE_ACTIVE]);
    state->key_count_before_part = state->pending_key_count;
}

void state_end_part(struct state *state, bool keep) {
    check(state->in_part);
    state->in_part = false;
    if (keep)
        return;
    table_undo(state->tables[STATE_ACTIVE], state->part_savepoint);
    state->pending_key_count = state->key_count_before_part;
    state_forget(state);
}

static void end_transaction(struct state *state) {
    table_keep(state->tables[STATE_ACTIVE]);
    state->in_transaction = state->in_part = false;
    state_shrink(&state->record);
    state_measure_tables(state);
}

int state_commit(struct state *state, uint64_t applied_index, uint64_t applied_term) {
    int r;

    state_write_meta(state, STATE_META_APPLIED, (uint64_t[]){applied_index, applied_term}, 2, NULL);
    if (state->pending_key_count != state->key_count)
        state_write_meta(state, STATE_META_KEYS, &state->pending_key_count, 1, NULL);
    end_transaction(state);
    state->active.has_commits = true;
    state->active.index = applied_index;
    state->active.history_first = state->pending_history_first;
    r = state->merges_later ? 0 : state_merge_all(state);
    if (r != 0) {
        state_drop_backlog(state);
        state_forget(state);
        return r;
    }
    adopt_configuration(state);
    if (state->pending_installed_index > 0)
        state->installed_index = state->pending_installed_index;
    state->key_count = state->pending_key_count;
    atomic_store(&state->protocol, state->pending_protocol);
    state->applied_index = applied_index;
    state->applied_term = applied_term;
    return 0;
}

void state_abort(struct state *state) {
    if (!state->in_transaction)
        return;
    table_undo(state->tables[STATE_ACTIVE], 0);
    end_transaction(state);
    state_forget(state);
}

/* Each dirty page goes to the journal and to its tree, and those in the journal go with them. */
static int foresee_end(struct state *state) {
    DB_MPOOL_STAT *statistics;
    int r = state_error(state->environment->memp_stat(state->environment, &statistics, NULL, 0));

    if (r != 0)
        return r;
    atomic_store(&state->checkpoint_end, page_journal_written(state->pages) +
                                             page_journal_gathered(state->pages) +
                                             2 * (uint64_t)statistics->st_page_dirty);
    free(statistics);
    return 0;
}

static int checkpoint(struct state *state, uint64_t *ret_durable_index) {
    DB_ENV *environment = state->environment;
    uint64_t durable_index = atomic_load(&state->merged_index);
    uint32_t log_file, log_offset;
    DB_LOG_STAT *statistics;
    int r;

    r = state_is_open(state) ? foresee_end(state) : -EIO;
    if (r == 0)
        r = state_error(environment->log_stat(environment, &statistics, 0));
    if (r != 0)
        return r;
    log_file = statistics->st_cur_file;
    log_offset = statistics->st_cur_offset;
    free(statistics);
    r = state_page_error(environment->txn_checkpoint(environment, 0, 0, 0));
    if (r != 0)
        return r;
    /* A checkpoint does nothing when nothing was put since the last one, also when that one failed
     * to flush. */
    r = state_error(environment->log_flush(environment, NULL));
    if (r == 0)
        r = state_write_flushed(state, log_file, log_offset);
    if (r != 0)
        return r;
    *ret_durable_index = durable_index;
    return 0;
}

/* Berkeley DB may not be kept waiting while it writes a page, for whoever applies waits for it
 * then: a half of the page journal is emptied before it is full. Should that fail, a write says so.
 */
static void write_back_in_pause(void *data) {
    struct state *state = data;

    if (page_journal_wants_write_back(state->pages))
        (void)page_journal_write_back(state->pages);
}

int state_checkpoint(struct state *state, uint64_t *ret_durable_index) {
    int r;

    pthread_mutex_lock(&state->environment_lock);
    store_set_pause(write_back_in_pause, state);
    r = checkpoint(state, ret_durable_index);
    store_set_pause(NULL, NULL);
    if (state_is_open(state) && atomic_exchange(&state->in_a_hurry, false))
        state_spread_checkpoints(state->environment, true);
    pthread_mutex_unlock(&state->environment_lock);
    return r;
}

void state_hurry_checkpoint(struct state *state) {
    if (atomic_exchange(&state->in_a_hurry, true))
        return;
    state_spread_checkpoints(state->environment, false);
}

/* Otherwise a whole file of it is synced at once, on the state lane, and the raft log's flushes
 * queue behind that. */
static bool wants_log_flush(const struct state *state) {
    enum { UNFLUSHED_MAX = 256 * 1024 };

    return state->room.logged - state->logged_at_flush >= UNFLUSHED_MAX;
}

static int write_back(struct state *state) {
    int r = 0;

    if (wants_log_flush(state)) {
        state->logged_at_flush = state->room.logged;
        r = state_error(state->environment->log_flush(state->environment, NULL));
    }
    return r != 0 ? r : page_journal_write_back(state->pages);
}

bool state_wants_write_back(const struct state *state) {
    return wants_log_flush(state) || page_journal_wants_write_back(state->pages);
}

int state_write_back(struct state *state) {
    int r = 0;

    pthread_mutex_lock(&state->environment_lock);
    if (state_is_open(state))
        r = write_back(state);
    pthread_mutex_unlock(&state->environment_lock);
    return r;
}

bool state_is_congested(const struct state *state) {
    return page_journal_is_congested(state->pages);
}

uint64_t state_pages_written(const struct state *state) {
    return page_journal_written(state->pages);
}

uint64_t state_checkpoint_end(const struct state *state) {
    return atomic_load(&state->checkpoint_end);
}
