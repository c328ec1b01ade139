#include "store/scrub/inventory.h"

#include <errno.h>
#include <stdcountof.h>
#include <stdio.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <time.h>

#include "base/clock.h"
#include "store/fs/directory_internal.h"
#include "store/fs/sync.h"
#include "store/fs/uncached.h"
#include "store/log/log_files.h"
#include "store/log/log_synced.h"
#include "store/lsm/file/raw_pages.h"
#include "store/lsm/manifest.h"
#include "store/state/current.h"

/* Two changes within this interval may get the same mtime. */
enum { MTIME_TICK_NS = 20 * 1000 * 1000 };

static char *path_of(const struct inventory *inventory, const struct item *item) {
    return xasprintf("%s/%s", inventory->directory->path, item->name);
}

static int check_exists(const char *path, struct stat *ret) {
    return stat(path, ret) < 0 ? -errno : 0;
}

static int read_metadata(const struct inventory *inventory, const struct item *item) {
    _cleanup_free_ char *path = path_of(inventory, item), *text = NULL;
    const char *slash = strrchr(item->name, '/');
    struct layout *layout = NULL;
    int r;

    if (strcmp(item->name, "lock") == 0)
        return check_exists(path, &(struct stat){0});
    if (strcmp(item->name, "log/" LOG_SYNCED_NAME) == 0)
        return log_synced_read(inventory->directory->log_path, &(struct log_synced){0});
    if (!slash || strcmp(slash + 1, MANIFEST_NAME) != 0)
        return store_read_file(inventory->directory->path, item->name, &text);
    r = manifest_read(inventory->state_path, &layout);
    layout_unref(layout);
    return r;
}

/* ---- listing ---- */

/* Adds an item, and frees `path`, which must be below the data directory. */
static struct item *add(struct inventory *inventory, enum item_kind kind, uint64_t number,
                        char *path) {
    size_t count = inventory->count++;
    struct item *item;

    if ((count & (count - 1)) == 0)
        inventory->items = xrealloc(inventory->items, MAX(2 * count, 1) * sizeof *item);
    item = &inventory->items[count];
    *item = (struct item){.kind = kind, .number = number};
    snprintf(item->name, sizeof item->name, "%s", path + strlen(inventory->directory->path) + 1);
    free(path);
    return item;
}

static struct item *add_metadata(struct inventory *inventory, const char *directory,
                                 const char *name) {
    return add(inventory, ITEM_METADATA, inventory->count, xasprintf("%s/%s", directory, name));
}

static bool add_state(struct inventory *inventory) {
    const char *directory = inventory->directory->state_path;
    _cleanup_(file_list_deinit) struct file_list files = {0};
    _cleanup_free_ char *name = NULL;
    struct item *manifest;

    if (state_read_current(directory, &name, NULL) != 0)
        return false;
    inventory->state_path = xasprintf("%s/%s", directory, name);
    manifest = add_metadata(inventory, inventory->state_path, MANIFEST_NAME);
    manifest->error = manifest_read(inventory->state_path, &inventory->layout);
    if (manifest->error < 0)
        return false;
    files = layout_files(inventory->layout);
    for (size_t i = 0; i < files.count; i++) {
        const struct file *file = files.items[i].file;
        char *path = file_path(file, inventory->state_path);

        add(inventory, ITEM_SORTED, file->number, path)->file = file;
    }
    return true;
}

void inventory_load(struct inventory *inventory) {
    const struct directory *directory = inventory->directory;
    struct log_floor bounds;
    bool has_bounds = log_floor_read(directory->log_path, &bounds) == 0;

    inventory_deinit(inventory);
    add_metadata(inventory, directory->path, DIRECTORY_IDENTITY);
    add_metadata(inventory, directory->path, "lock");
    add_metadata(inventory, directory->log_path, "floor");
    add_metadata(inventory, directory->state_path, "current");
    if (has_bounds && bounds.has_synced)
        add_metadata(inventory, directory->log_path, LOG_SYNCED_NAME);
    for (size_t i = 0; i < inventory->count; i++)
        inventory->items[i].error = read_metadata(inventory, &inventory->items[i]);
    inventory->complete = add_state(inventory) && has_bounds;
    if (!has_bounds)
        return;
    for (uint32_t file = bounds.first; file <= bounds.file; file++)
        add(inventory, ITEM_LOG, file, log_file_path(directory->log_path, file));
}

void inventory_deinit(struct inventory *inventory) {
    free(inventory->items);
    free(inventory->state_path);
    layout_unref(inventory->layout);
    inventory->items = NULL;
    inventory->count = 0;
    inventory->state_path = NULL;
    inventory->layout = NULL;
    inventory->complete = false;
}

const struct item *inventory_find(const struct inventory *inventory, const char *name) {
    for (size_t i = 0; i < inventory->count; i++)
        if (strcmp(inventory->items[i].name, name) == 0)
            return &inventory->items[i];
    return NULL;
}

const struct item *inventory_seek(const struct inventory *inventory, enum item_kind kind,
                                  uint64_t number) {
    for (size_t i = 0; i < inventory->count; i++) {
        const struct item *item = &inventory->items[i];

        if (item->kind > kind || (item->kind == kind && item->number >= number))
            return item;
    }
    return NULL;
}

static uint64_t nanoseconds(struct timespec time) {
    return (uint64_t)time.tv_sec * 1000000000 + (uint64_t)time.tv_nsec;
}

uint64_t inventory_stamp(const struct inventory *inventory) {
    const struct directory *directory = inventory->directory;
    const char *const paths[] = {directory->path, directory->log_path, directory->state_path,
                                 inventory->state_path ?: directory->state_path};
    uint64_t now = clock_ns(CLOCK_REALTIME), stamp = 1;

    for (size_t i = 0; i < countof(paths); i++) {
        struct stat status;
        uint64_t changed = stat(paths[i], &status) == 0 ? nanoseconds(status.st_mtim) : 0;

        if (now - changed < MTIME_TICK_NS)
            return 0;
        stamp = stamp * 31 + changed;
    }
    return stamp;
}

/* ---- checking ---- */

int inventory_check_presence(const struct inventory *inventory, const struct item *item) {
    _cleanup_free_ char *path = path_of(inventory, item);
    struct stat status;
    int r;

    if (item->kind == ITEM_METADATA)
        return item->error;
    if (item->kind == ITEM_LOG)
        return log_file_check_header(inventory->directory->log_path, (uint32_t)item->number);
    r = check_exists(path, &status);
    return r == 0 && (uint64_t)status.st_size != item->file->size ? -EBADMSG : r;
}

static ssize_t check_pages(const char *path, const struct file *file, struct item_check *check,
                           size_t budget) {
    ssize_t n = raw_pages_check(path, file, &check->offset, budget);

    check->finished = n >= 0 && check->offset == file->size;
    return n;
}

ssize_t inventory_check_content(const struct inventory *inventory, const struct item *item,
                                struct item_check *check, struct position log_end, size_t budget) {
    _cleanup_free_ char *path = path_of(inventory, item);
    ssize_t n;

    if (item->kind == ITEM_METADATA) {
        check->finished = true;
        store_drop_cache(path);
        return read_metadata(inventory, item);
    }
    n = inventory_check_presence(inventory, item);
    if (n < 0)
        return n;
    if (item->kind == ITEM_SORTED)
        return check_pages(path, item->file, check, budget);
    check->log.position.file = (uint32_t)item->number;
    n = log_check_continue(inventory->directory->log_path, &check->log, log_end, budget);
    check->finished = check->log.finished;
    return n;
}
