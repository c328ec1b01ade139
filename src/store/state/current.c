#include "store/state/current.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/journal.h"
#include "base/starts_with.h"
#include "store/fs/files.h"
#include "store/fs/sync.h"
#include "store/lsm/manifest.h"

#define CURRENT "current"
#define CURRENT_PREFIX "state-"
/* A marker file. It is made durable before the first state is created, and stays until `current`
 * names that state. */
#define MAKING "making-the-first"
/* Temporary directories of earlier releases. */
#define ASIDE_PREFIX "aside-"

/* The readers treat the formats from FORMAT_OF_FILES on alike, because each file says what it is.
 */
enum { FORMAT_OF_BTREES = 1, FORMAT_OF_FILES = 5, FORMAT_MAX = 7 };

static int damaged(struct failure *failure, const char *directory, const char *reason) {
    return failure_set_damage(failure, ERROR_INTERNAL, DAMAGE_STATE, DAMAGE_ADVICE,
                              "%s/" CURRENT " is damaged: %s", directory, reason);
}

/* The name of a state's directory: "state-" and a number from 1. */
static bool is_name(const char *name) {
    size_t prefix = strlen(CURRENT_PREFIX), size = strlen(name);

    if (strncmp(name, CURRENT_PREFIX, prefix) != 0 || name[prefix] == '0')
        return false;
    return size > prefix && size <= prefix + 18 &&
           strspn(name + prefix, "0123456789") == size - prefix;
}

int state_read_current(const char *directory, char **ret_name, struct failure *failure) {
    _cleanup_free_ char *text = NULL;
    uint64_t format;
    char name[64];
    int r;

    r = store_read_file(directory, CURRENT, &text);
    if (r == -ENOENT)
        return r;
    if (r == -EBADMSG)
        return damaged(failure, directory, "its contents are invalid");
    if (r < 0)
        return failure_damage(failure, store_damage_of(r, DAMAGE_STATE),
                              failure_set(failure, ERROR_INTERNAL, "Can't read %s/" CURRENT ": %s.",
                                          directory, strerror(-r)));
    if (store_text_get_number(text, "format", &format) < 0)
        return damaged(failure, directory, "the format version is missing");
    if (format == FORMAT_OF_BTREES)
        return failure_set(
            failure, ERROR_UNSUPPORTED,
            "The state in %s has the format of an earlier release, and must be converted first.",
            directory);
    if (format < FORMAT_OF_FILES || format > FORMAT_MAX)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "%s/" CURRENT " says that the state has format %" PRIu64
                           ", but this raftkvd reads formats %d to %d only. %s",
                           directory, format, FORMAT_OF_FILES, FORMAT_MAX,
                           format > FORMAT_MAX ? NEWER_ADVICE : DAMAGE_ADVICE);
    if (store_text_get(text, "directory", name, sizeof name) < 0 || !is_name(name))
        return damaged(failure, directory, "it does not name the state's directory");
    *ret_name = xstrdup(name);
    return 0;
}

int state_check_release(const char *directory, const char *name, struct failure *failure) {
    _cleanup_free_ char *path = xasprintf("%s/%s", directory, name);
    struct layout *layout = NULL;
    int r = manifest_read(path, &layout);

    layout_unref(layout);
    return r == -EPROTONOSUPPORT ? state_refuse_newer(path, failure) : 0;
}

int state_refuse_newer(const char *path, struct failure *failure) {
    return failure_set(failure, ERROR_INVALID_ARGUMENT,
                       "The state in %s needs a protocol above %d. " NEWER_ADVICE, path,
                       PROTOCOL_MAX);
}

int state_write_current(const char *directory, const char *name) {
    _cleanup_free_ char *text = xasprintf("format=%d\ndirectory=%s\n", FORMAT_MAX, name);

    return store_replace_file(directory, CURRENT, text);
}

/* Returns 0 if `current` cannot be read. */
static uint64_t format_of(const char *directory) {
    _cleanup_free_ char *text = NULL;
    uint64_t format;

    if (store_read_file(directory, CURRENT, &text) < 0)
        return 0;
    return store_text_get_number(text, "format", &format) < 0 ? 0 : format;
}

bool state_has_latest_format(const char *directory) {
    return format_of(directory) == FORMAT_MAX;
}

bool state_needs_migration(const char *directory) {
    return format_of(directory) == FORMAT_OF_BTREES;
}

static int note_highest(void *data, const char *name) {
    uint64_t *highest = data;
    uint64_t number;

    if (is_name(name) && sscanf(name, CURRENT_PREFIX "%" SCNu64, &number) == 1 && number > *highest)
        *highest = number;
    return 0;
}

int state_make_next_directory(const char *directory, char **ret_name) {
    _cleanup_free_ char *name = NULL, *path = NULL;
    uint64_t highest = 0;
    int r;

    r = store_each_entry(directory, note_highest, &highest);
    if (r < 0)
        return r;
    name = xasprintf(CURRENT_PREFIX "%" PRIu64, highest + 1);
    if (!is_name(name))
        return -EOVERFLOW;
    path = xasprintf("%s/%s", directory, name);
    r = store_mkdir(path);
    if (r < 0)
        return r;
    *ret_name = TAKE(name);
    return 0;
}

struct listed_files {
    const char *path;
    const struct file_list *files;
};

static int remove_if_unlisted(void *data, const char *name) {
    const struct listed_files *listed = data;
    uint64_t number;

    if (!file_parse_name(name, &number) || layout_files_have(listed->files, number))
        return 0;
    return store_remove_file(listed->path, name);
}

int state_remove_unlisted(const char *path, const struct file_list *files) {
    return store_each_entry(path, remove_if_unlisted, &(struct listed_files){path, files});
}

struct leftovers {
    const char *directory;
    const char *current;
};

static int remove_leftover(void *data, const char *name) {
    const struct leftovers *leftovers = data;
    _cleanup_free_ char *path = NULL;
    bool aside = starts_with(name, ASIDE_PREFIX);

    if (!aside && (!is_name(name) || strcmp(name, leftovers->current) == 0))
        return 0;
    path = xasprintf("%s/%s", leftovers->directory, name);
    return store_remove_directory(path);
}

void state_say_left_over(const char *directory, int error) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_STATE_LEFT_OVER);

    journal_field(&event, "RAFTKV_PATH=%s", directory);
    journal_with(LOG_WARNING, event.fields, "Cannot remove obsolete files in %s: %s.", directory,
                 strerror(-error));
}

int state_remove_leftovers(const char *directory, const char *current) {
    _cleanup_free_ char *making = xasprintf("%s/" MAKING, directory);
    struct leftovers leftovers = {directory, current};
    int r = store_sync_directory(directory); /* after a kill, `current` may not be durable yet */

    if (r < 0)
        return r;
    if (unlink(making) < 0 && errno != ENOENT)
        return -errno;
    r = store_each_entry(directory, remove_leftover, &leftovers);
    return r < 0 ? r : store_sync_directory(directory);
}

static int is_state(void *, const char *name) {
    return is_name(name);
}

int state_begin_first(const char *directory, const char *name) {
    _cleanup_free_ char *path = xasprintf("%s/%s", directory, name);
    _cleanup_free_ char *making = xasprintf("%s/" MAKING, directory);
    int r;

    if (access(making, F_OK) < 0) {
        if (errno != ENOENT)
            return -errno;
        r = store_each_entry(directory, is_state, NULL);
        if (r != 0)
            return r > 0 ? -EEXIST : r;
        r = store_replace_file(directory, MAKING, "");
    } else {
        r = store_remove_directory(path);
    }
    if (r < 0 && r != -ENOENT)
        return r;
    return store_mkdir(path);
}

static int note_entry(void *, const char *) {
    return 1;
}

int state_is_empty_directory(const char *directory) {
    int r = store_each_entry(directory, note_entry, NULL);

    return r < 0 ? r : !r;
}
