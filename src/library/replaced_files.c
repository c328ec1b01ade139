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
#include "base/text_join.h"
#include "tls/certificates/authority.h"
#include "tls/certificates/files.h"

enum place { PLACE_TLS, PLACE_USER, PLACE_SERVICE, PLACE_FALLBACK, PLACE_COUNT };

enum { RECORD_SIZE_MAX = 64 * 1024 };

uint64_t replaced_authority_of(X509 *certificate) {
    if (!certificate)
        return 0;
    return certificate_issuer_id(certificate) ?: X509_issuer_name_hash(certificate);
}

uint64_t replaced_authority_in(const char *directory) {
    _cleanup_(certificate_free) X509 *certificate = NULL;
    struct failure ignored;

    (void)certificate_load(directory, &certificate, &ignored);
    return replaced_authority_of(certificate);
}

/* Returns $STATE_DIRECTORY/raftkv (malloc'd), or NULL. If systemd has set several directories,
 * separated by colons, the first one is used. */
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

static char *record_line(uint64_t authority) {
    return xasprintf("%016" PRIx64 "\n", authority);
}

/* Whether the record at `path` exists and applies to the CA `authority`. A record that is empty or
 * cannot be read applies to all CAs. */
static bool record_applies(const char *path, uint64_t authority) {
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    _cleanup_free_ char *line = record_line(authority);

    if (access(path, F_OK) < 0)
        return false;
    return file_load(path, O_NONBLOCK, RECORD_SIZE_MAX, &text) < 0 || text.size == 0 ||
           strstr((const char *)text.data, line);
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
        _cleanup_free_ char *directory = directory_of(places, place);
        _cleanup_free_ char *path = directory ? record_path(directory, cluster_id) : NULL;

        if (path && record_applies(path, places->authority))
            text_join(&found, " and ", path);
    }
    return found;
}

/* Creates the directory and its parents, but only below a directory that the caller owns. This
 * keeps root from following another user's links, and from leaving directories to which that user
 * cannot write. A new directory gets `mode` regardless of the umask, and an existing one is left
 * unchanged. */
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

static bool save_in(const char *directory, uint64_t cluster_id, uint64_t authority) {
    _cleanup_free_ char *path = record_path(directory, cluster_id), *line = record_line(authority);
    const struct bytes data = {(const uint8_t *)line, strlen(line)};
    _cleanup_close_ int fd = -1;
    int r;

    if (record_applies(path, authority))
        return true;
    /* Several accounts may share one directory of TLS files. */
    if (!make_own_directory(directory, 0755))
        return false;
    /* The file is never empty, and only grows, so processes need no lock. */
    r = file_save(path, data, &(struct file_options){.mode = 0644, .exclusive = true});
    if (r != -EEXIST)
        return r == 0;
    fd = open(path, O_WRONLY | O_APPEND | O_NOFOLLOW | O_CLOEXEC);
    return fd >= 0 && fd_write(fd, data) == 0 && fsync(fd) == 0;
}

static bool save(const struct replaced_places *places, uint64_t cluster_id) {
    enum place first = places->only_reads_tls ? PLACE_USER : PLACE_TLS;

    for (enum place place = first; place < PLACE_COUNT; place++) {
        _cleanup_free_ char *directory = directory_of(places, place);

        if (directory && save_in(directory, cluster_id, places->authority))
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
