#include "library/replaced_files.h"

#include <errno.h>
#include <inttypes.h>
#include <libgen.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/environment.h"
#include "base/file.h"

enum place { PLACE_TLS, PLACE_USER, PLACE_SERVICE, PLACE_FALLBACK, PLACE_COUNT };

/* systemd separates several state directories with colons. */
static char *service_state_directory(void) {
    const char *list = environment_value("STATE_DIRECTORY");

    return list && list[0] == '/' ? xasprintf("%.*s/raftkv", (int)strcspn(list, ":"), list) : NULL;
}

static char *parent_of(const struct replaced_places *places, enum place place) {
    const char *given = place == PLACE_TLS ? places->tls : places->fallback;

    if (place == PLACE_USER)
        return user_state_directory();
    if (place == PLACE_SERVICE)
        return service_state_directory();
    return given ? xstrdup(given) : NULL;
}

/* Returns the directory of the records (malloc'd), or NULL if there is no such place. */
static char *directory_of(const struct replaced_places *places, enum place place) {
    _cleanup_free_ char *parent = parent_of(places, place);

    return parent ? xasprintf("%s/" REPLACED_DIRECTORY, parent) : NULL;
}

static char *record_path(const char *directory, uint64_t cluster_id) {
    return xasprintf("%s/%016" PRIx64, directory, cluster_id);
}

bool replaced_files_exist(const struct replaced_places *places) {
    for (enum place place = 0; place < PLACE_COUNT; place++) {
        _cleanup_free_ char *directory = directory_of(places, place);

        if (directory && access(directory, F_OK) == 0)
            return true;
    }
    return false;
}

char *replaced_files_find(const struct replaced_places *places, uint64_t cluster_id) {
    char *found = NULL;

    for (enum place place = 0; place < PLACE_COUNT; place++) {
        _cleanup_free_ char *directory = directory_of(places, place), *earlier = NULL;
        _cleanup_free_ char *path = directory ? record_path(directory, cluster_id) : NULL;

        if (!path || access(path, F_OK) < 0)
            continue;
        earlier = found;
        found = earlier ? xasprintf("%s and %s", earlier, path) : TAKE(path);
    }
    return found;
}

/* Root must neither follow another user's links, nor leave directories that this user cannot write.
 * Only a directory that it creates gets `mode`, regardless of the umask. */
static bool make_own_directory(const char *path, mode_t mode) {
    _cleanup_free_ char *copy = xstrdup(path);
    const char *parent = dirname(copy);
    struct stat status;

    if (stat(parent, &status) == 0) {
        if (status.st_uid != geteuid())
            return false;
    } else if (errno != ENOENT || strcmp(parent, path) == 0 || !make_own_directory(parent, 0700)) {
        return false;
    }
    if (mkdir(path, mode) < 0)
        return errno == EEXIST;
    return chmod(path, mode) == 0 && sync_directory_at(AT_FDCWD, parent) == 0;
}

static bool save_in(const char *directory, uint64_t cluster_id) {
    _cleanup_free_ char *path = record_path(directory, cluster_id);
    _cleanup_close_ int fd = -1;

    if (access(path, F_OK) == 0)
        return true;
    /* Several accounts may share one directory of TLS files. */
    if (!make_own_directory(directory, 0755))
        return false;
    fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
    if (fd < 0)
        return errno == EEXIST;
    return sync_directory_at(AT_FDCWD, directory) == 0;
}

static bool save(const struct replaced_places *places, uint64_t cluster_id) {
    enum place first = places->only_reads_tls ? PLACE_USER : PLACE_TLS;

    for (enum place place = first; place < PLACE_COUNT; place++) {
        _cleanup_free_ char *directory = directory_of(places, place);

        if (directory && save_in(directory, cluster_id))
            return true;
    }
    return false;
}

bool replaced_files_save(const struct replaced_places *places, const struct cluster_ids *clusters) {
    for (size_t i = 0; i < clusters->count; i++)
        if (!save(places, clusters->ids[i]))
            return false;
    return true;
}
