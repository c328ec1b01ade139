#include "offline/migrate/old_state.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/shortage.h"
#include "offline/migrate/old_files.h"
#include "offline/migrate/old_journal.h"
#include "store/fs/files.h"
#include "store/fs/hooks.h"
#include "store/fs/sync.h"

enum { CACHE_SIZE = 8 * 1024 * 1024, OLD_LOG_FILE_SIZE = 8 * 1024 * 1024 };

int old_state_damaged(const struct old_state *old, const char *file, const char *reason) {
    return failure_set(old->failure, ERROR_INTERNAL, "%s/%s is damaged: %s%s%s. " DAMAGE_ADVICE,
                       old->path, file, reason, old->message[0] ? ": " : "", old->message);
}

static int cannot_open(const struct old_state *old, const char *file, int error) {
    if (is_out_of_space(error))
        return failure_set(old->failure, ERROR_NO_SPACE,
                           "Cannot read the state in %s: there is no space for temporary files.",
                           old->path);
    return failure_set(old->failure, ERROR_INTERNAL,
                       "%s/%s can't be opened: %s%s%s. " DAMAGE_ADVICE, old->path, file,
                       strerror(-error), old->message[0] ? ": " : "", old->message);
}

/* Berkeley DB returns ENOMEM when it cannot write out its cache, so that becomes -ENOSPC. */
int old_errno(int result) {
    if (result == ENOMEM)
        return -ENOSPC;
    return result >= 0 ? -result : -EIO;
}

static void keep_message(const DB_ENV *environment, const char *, const char *message) {
    struct old_state *old = environment->app_private;

    if (!old->message[0])
        snprintf(old->message, sizeof old->message, "%s", message);
}

/* With DB_NOPANIC, the environment can still be freed after it has met a damaged page. */
static int open_environment(struct old_state *old, uint32_t flags) {
    DB_ENV *environment;
    int r = db_env_create(&environment, 0);

    if (r != 0)
        return old_errno(r);
    old->environment = environment;
    environment->app_private = old;
    environment->set_errcall(environment, keep_message);
    r = environment->set_lg_max(environment, OLD_LOG_FILE_SIZE);
    if (r == 0)
        r = environment->set_cachesize(environment, 0, CACHE_SIZE, 1);
    if (r == 0)
        r = environment->set_flags(environment, DB_NOMMAP | DB_NOPANIC, 1);
    if (r == 0)
        r = environment->open(environment, old->scratch,
                              DB_CREATE | DB_PRIVATE | DB_INIT_LOG | flags, 0600);
    return old_errno(r);
}

static void close_environment(struct old_state *old) {
    DB_ENV *environment = TAKE(old->environment);

    if (environment)
        environment->close(environment, 0);
}

static int find_end_of_log(struct old_state *old, DB_LSN *ret) {
    _cleanup_free_ DB_LOG_STAT *statistics = NULL;
    int r = open_environment(old, 0);

    /* Berkeley DB mistakes an error for the end of the log, so any message counts as a failure. */
    if (r == 0 && old->message[0])
        r = -EIO;
    if (r == 0)
        r = old_errno(old->environment->log_stat(old->environment, &statistics, 0));
    if (r == 0)
        *ret = (DB_LSN){statistics->st_cur_file, statistics->st_cur_offset};
    close_environment(old);
    return r;
}

/* Checks that the transaction log reaches the position recorded in the file `flushed`. That
 * distinguishes a damaged log from a torn last write. */
static int check_end_of_log(struct old_state *old, DB_LSN end) {
    _cleanup_free_ char *text = NULL, *name = NULL;
    uint64_t file = 0, offset = 0;
    int r = store_read_file(old->path, "flushed", &text);

    if (r == 0)
        r = store_text_get_number(text, "log-file", &file);
    if (r == 0)
        r = store_text_get_number(text, "log-offset", &offset);
    if (r < 0 && old->salvaging)
        return 0;
    if (r == -EBADMSG)
        return old_state_damaged(old, "flushed", "its contents are invalid");
    if (r < 0 && r != -ENOENT)
        return cannot_open(old, "flushed", r);
    if (end.file > file || (end.file == file && end.offset >= offset))
        return 0;
    name = xasprintf("log.%010" PRIu64, file);
    return old_state_damaged(old, name, "the state's log ends before the last flushed record");
}

static int prepare_log(struct old_state *old) {
    DB_LSN end = {0};
    uint32_t last = 0;
    int r = old_files_copy_log(old->path, old->scratch, &last);

    if (r == 0 && last > 0)
        r = find_end_of_log(old, &end);
    /* Remove the later files, whose headers were torn. */
    for (; r == 0 && last > end.file; last--) {
        _cleanup_free_ char *path = xasprintf("%s/log.%010" PRIu32, old->scratch, last);

        if (unlink(path) < 0 && errno != ENOENT)
            r = -errno;
    }
    return r < 0 ? cannot_open(old, "log.*", r) : check_end_of_log(old, end);
}

static int prepare_trees(struct old_state *old) {
    int r;

    for (enum old_tree tree = OLD_KEYS; tree < OLD_TREES; tree++) {
        r = overlay_add(tree, old->path, old->scratch);
        if (r < 0)
            return cannot_open(old, old_tree_name(tree), r);
    }
    r = old_journal_replay(old->path);
    return r < 0 ? cannot_open(old, "pages-*", r) : 0;
}

static int open_tree(struct old_state *old, enum old_tree tree) {
    const char *name = old_tree_name(tree);
    int r = db_create(&old->trees[tree], old->environment, 0);

    if (r == 0)
        r = old->trees[tree]->open(old->trees[tree], NULL, name, NULL, DB_BTREE, DB_RDONLY, 0);
    return r != 0 ? cannot_open(old, name, old_errno(r)) : 0;
}

static int recover(struct old_state *old) {
    int r = open_environment(old, DB_RECOVER | DB_INIT_MPOOL | DB_INIT_TXN);

    if (overlay_error() < 0)
        r = overlay_error();
    if (r < 0)
        return cannot_open(old, "", r);
    r = open_tree(old, OLD_KEYS);
    if (r == 0)
        r = open_tree(old, OLD_META);
    overlay_end_recovery();
    return r;
}

int old_state_open(struct old_state *old, const char *directory, struct failure *failure) {
    int r = (old->salvaging ? old_files_find_damaged : old_files_find)(directory, &old->path);

    old->failure = failure;
    if (r != 0)
        return failure_set(failure, ERROR_INTERNAL, "Can't read %s/current: %s.", directory,
                           strerror(-r));
    store_hooks_init();
    /* Check that the state named in `current` exists before removing the other states in the
     * directory. If `current` is out of date, one of those is the real state. */
    if (access(old->path, F_OK) < 0)
        return cannot_open(old, "", -errno);
    if (!old->scratch) {
        old->scratch = xasprintf("%s/" OLD_SCRATCH, directory);
        r = state_remove_leftovers(directory, strrchr(old->path, '/') + 1);
    }
    if (r == 0 && mkdir(old->scratch, 0700) < 0)
        r = -errno;
    if (r < 0)
        return cannot_open(old, "", r);
    r = prepare_log(old);
    if (r == 0)
        r = prepare_trees(old);
    return r != 0 ? r : recover(old);
}

void old_state_close(struct old_state *old) {
    for (size_t i = 0; i < OLD_TREES; i++)
        if (old->trees[i])
            old->trees[i]->close(old->trees[i], DB_NOSYNC);
    close_environment(old);
    overlay_close();
    if (old->scratch)
        (void)store_remove_directory(old->scratch);
    buffer_deinit(&old->configuration);
    free(old->scratch);
    free(old->path);
}
