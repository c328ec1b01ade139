/* Settings, error codes and messages of a Berkeley DB environment. */
#include "store/state/state_internal.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

enum {
    LOG_BUFFER_SIZE = 256 * 1024,
    CACHE_SIZE_MIN = 64 * 1024,
    /* A checkpoint writes this many pages and then sleeps so long: it takes longer, but the raft
     * log's flushes beside it keep their speed. */
    CHECKPOINT_PAGES = 16,
    CHECKPOINT_PAUSE_US = 4000,
};

int state_error(int result) {
    if (result == 0)
        return 0;
    if (result == DB_NOTFOUND)
        return ERROR_NOT_FOUND;
    if (result == EDQUOT)
        return -ENOSPC;
    /* Berkeley DB's own codes lie far below those of the system: a page that is not what was
     * written, an environment that has panicked. */
    return result > 0 ? -result : -EIO;
}

int state_page_error(int result) {
    return result == ENOMEM ? -ENOSPC : state_error(result);
}

/*
 * Must not call Berkeley DB: it may hold any of its mutexes here. What is said from a panic on only
 * says that there was one: the message before it is the reason.
 */
static void keep_message(const DB_ENV *environment, const char *prefix, const char *message) {
    struct state *state = environment->app_private;

    (void)prefix;
    pthread_mutex_lock(&state->message_lock);
    if (strstr(message, "PANIC"))
        state->panicked = true;
    if (!state->panicked || !state->message[0])
        snprintf(state->message, sizeof state->message, "%s", message);
    pthread_mutex_unlock(&state->message_lock);
}

void state_last_message(struct state *state, char *ret, size_t size) {
    pthread_mutex_lock(&state->message_lock);
    snprintf(ret, size, "%s", state->message);
    pthread_mutex_unlock(&state->message_lock);
}

/* Berkeley DB wants four buffers in a file. */
static uint32_t log_buffer_size(uint32_t file_size) {
    return file_size / 4 < LOG_BUFFER_SIZE ? file_size / 4 : LOG_BUFFER_SIZE;
}

int state_create_environment(struct state *state, DB_ENV **ret) {
    DB_ENV *environment;
    int r;

    r = db_env_create(&environment, 0);
    if (r != 0)
        return state_error(r);
    environment->app_private = state;
    environment->set_errcall(environment, keep_message);
    r = environment->set_lg_max(environment, state->log_file_size);
    if (r == 0)
        r = environment->set_lg_bsize(environment, log_buffer_size(state->log_file_size));
    if (r != 0) {
        environment->close(environment, 0);
        return state_error(r);
    }
    *ret = environment;
    return 0;
}

int state_set_cache(DB_ENV *environment, size_t size) {
    /* Berkeley DB adds a quarter for its own tables. */
    size = (size < CACHE_SIZE_MIN ? CACHE_SIZE_MIN : size) / 5 * 4;
    return environment->set_cachesize(environment, (uint32_t)(size >> 30),
                                      (uint32_t)(size & ((1U << 30) - 1)), 1);
}

int state_spread_checkpoints(DB_ENV *environment, bool spread) {
    return environment->set_mp_max_write(environment, spread ? CHECKPOINT_PAGES : 0,
                                         spread ? CHECKPOINT_PAUSE_US : 0);
}
