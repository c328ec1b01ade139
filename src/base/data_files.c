#include "base/data_files.h"

#include <errno.h>
#include <fnmatch.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"

enum {
    EARLY = DATA_FILE_BEFORE_IDENTITY,
    DISTINCTIVE = DATA_FILE_DISTINCTIVE,
    WRITABLE = DATA_FILE_MUST_BE_WRITABLE,
};

/* A repair moves the files aside in this order. The cluster tests fail if a data directory has a
 * file that is not listed here. */
const struct data_file data_files[] = {
    {"identity", .flags = DISTINCTIVE | WRITABLE, .lost_with = DAMAGE_MEMBER},
    {"founding", .lost_with = DAMAGE_MEMBER},
    {"lineage", .lost_with = DAMAGE_MEMBER},
    {"log", .flags = EARLY | WRITABLE, .lost_with = DAMAGE_MEMBER, .head = "floor",
     .contents = "@(log.??????????|floor|synced)*"},
    {"scrub", .flags = DISTINCTIVE, .lost_with = DAMAGE_STATE},
    {"scrub.suspect", .lost_with = DAMAGE_STATE},
    {"state", .flags = EARLY | WRITABLE, .lost_with = DAMAGE_STATE, .head = "current",
     .contents = "@(current|making-the-first|state-[1-9])*"},
    {"addresses", .flags = 0},
    {"ballast", .flags = DISTINCTIVE},
    {"ca.crl", .flags = 0},
    {"configured", .flags = EARLY},
    {"damaged", .flags = 0},
    {"diverged", .flags = 0},
    {DATA_FILE_FORMER, .flags = EARLY},
    {"initial", .flags = EARLY | WRITABLE},
    {"last-backup", .flags = 0},
    {"lock", .flags = EARLY | WRITABLE},
    {"peer-address", .flags = 0},
    {"repair", .flags = 0},
    {"repair.wanted", .flags = DISTINCTIVE},
    {"runs", .flags = DISTINCTIVE},
    {"stand-in", .flags = 0},
    {"tls.crt", .flags = EARLY},
    {0},
};

static const struct data_file *find_with_suffix(const char *name, const char *suffix) {
    for (const struct data_file *file = data_files; file->name; file++) {
        size_t length = strlen(file->name);

        if (strncmp(name, file->name, length) == 0 && strcmp(name + length, suffix) == 0)
            return file;
    }
    return NULL;
}

const struct data_file *data_file_find(const char *name) {
    return find_with_suffix(name, "");
}

bool data_file_is_ignored(const char *name) {
    return strcmp(name, ".") == 0 || strcmp(name, "..") == 0 || strcmp(name, "lost+found") == 0;
}

struct findings {
    bool data, distinctive, foreign;
};

static void note_top_name(struct findings *found, const char *name) {
    const struct data_file *file = data_file_find(name);

    if (find_with_suffix(name, DATA_FILE_TEMPORARY))
        return;
    found->data |= !file || !(file->flags & EARLY);
    found->distinctive |= file && (file->flags & DISTINCTIVE);
    found->foreign |= !file;
}

static void note_store_name(struct findings *found, const struct data_file *store,
                            const char *name) {
    found->data = true;
    found->distinctive |= strcmp(name, store->head) == 0;
    found->foreign |= fnmatch(store->contents, name, FNM_EXTMATCH) != 0;
}

/* Classifies the names in the subdirectory `store` of the data directory `top`, and updates
 * `found`. If `store` is NULL, it classifies the names in `top` itself. */
static int note_names(struct findings *found, const char *top, const struct data_file *store) {
    _cleanup_free_ char *path = store ? xasprintf("%s/%s", top, store->name) : xstrdup(top);
    _cleanup_closedir_ DIR *directory = opendir(path);
    const struct dirent *entry;

    if (!directory && store && errno == ENOTDIR) {
        found->data = found->foreign = true;
        return 0;
    }
    if (!directory)
        return errno == ENOENT ? 0 : -errno;
    while (errno = 0, (entry = readdir(directory))) {
        if (data_file_is_ignored(entry->d_name))
            continue;
        if (store)
            note_store_name(found, store, entry->d_name);
        else
            note_top_name(found, entry->d_name);
    }
    return -errno;
}

int data_files_survey(const char *path, struct data_survey *ret) {
    struct findings found = {0};
    int r = note_names(&found, path, NULL);

    for (const struct data_file *file = data_files; r == 0 && file->name; file++)
        if (file->head)
            r = note_names(&found, path, file);
    if (r < 0)
        return r;
    *ret = (struct data_survey){found.data, found.distinctive || !found.foreign};
    return 0;
}
