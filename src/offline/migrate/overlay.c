#include "offline/migrate/overlay.h"

#include <db.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>

#include "base/check.h"
#include "base/cleanup.h"
#include "store/fs/fetch.h"
#include "store/fs/sync.h"

struct layer {
    bool open;
    int original, copy;
    dev_t device; /* of the copy */
    ino_t inode;
    off_t valid; /* bytes of the original that recovery has not truncated */
};

static struct overlay {
    struct layer layers[OLD_TREES];
    bool recovered;
    int error;
} overlay;

const char *old_tree_name(enum old_tree tree) {
    return tree == OLD_KEYS ? "keys" : "meta";
}

static struct layer *find_layer(int descriptor) {
    struct stat status;

    if (fstat(descriptor, &status) < 0) {
        overlay.error = -errno;
        return NULL;
    }
    for (struct layer *layer = overlay.layers; layer < overlay.layers + OLD_TREES; layer++)
        if (layer->open && layer->device == status.st_dev && layer->inode == status.st_ino)
            return layer;
    return NULL;
}

static bool is_zero(const uint8_t *data, ssize_t size) {
    return size > 0 && data[0] == 0 && memcmp(data, data + 1, (size_t)size - 1) == 0;
}

static ssize_t hook_pread(int descriptor, void *data, size_t size, off_t offset) {
    const struct layer *layer = find_layer(descriptor);
    ssize_t n;

    if (!layer)
        return pread(descriptor, data, size, offset);
    n = store_read_at(descriptor, data, size, offset);
    if (offset < layer->valid && is_zero(data, n))
        n = store_read_at(layer->original, data, size, offset);
    if (overlay.recovered && is_zero(data, n))
        n = -EIO;
    if (n >= 0)
        return n;
    /* After an error, Berkeley DB would retry the read without this hook. So return a page that
     * fails its checksum instead. */
    overlay.error = (int)n;
    memset(data, 0xff, size);
    return (ssize_t)size;
}

static int hook_truncate(int descriptor, off_t size) {
    struct layer *layer = find_layer(descriptor);

    if (layer && size < layer->valid)
        layer->valid = size;
    return ftruncate(descriptor, size) < 0 ? errno : 0;
}

int overlay_write_page(enum old_tree tree, uint32_t number, const void *page) {
    return store_write_at(overlay.layers[tree].copy, page, OLD_PAGE_SIZE,
                          (off_t)number * OLD_PAGE_SIZE);
}

/* Copies the first page, because Berkeley DB reads that page without the hook. */
static int copy_first_page(enum old_tree tree) {
    uint8_t page[OLD_PAGE_SIZE];
    ssize_t n = store_read_at(overlay.layers[tree].original, page, sizeof page, 0);

    if (n < 0)
        return (int)n;
    return n == sizeof page ? overlay_write_page(tree, 0, page) : -ENODATA;
}

int overlay_add(enum old_tree tree, const char *directory, const char *scratch) {
    _cleanup_free_ char *original = xasprintf("%s/%s", directory, old_tree_name(tree));
    _cleanup_free_ char *copy = xasprintf("%s/%s", scratch, old_tree_name(tree));
    struct layer *layer = &overlay.layers[tree];
    struct stat status;

    check(!layer->open);
    *layer = (struct layer){.open = true, .copy = -1};
    layer->original = open(original, O_RDONLY | O_CLOEXEC);
    if (layer->original < 0 || fstat(layer->original, &status) < 0)
        return -errno;
    layer->valid = status.st_size;
    layer->copy = open(copy, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (layer->copy < 0 || ftruncate(layer->copy, layer->valid) < 0 ||
        fstat(layer->copy, &status) < 0)
        return -errno;
    layer->device = status.st_dev;
    layer->inode = status.st_ino;
    db_env_set_func_pread(hook_pread);
    db_env_set_func_ftruncate(hook_truncate);
    return copy_first_page(tree);
}

void overlay_end_recovery(void) {
    overlay.recovered = true;
}

int overlay_error(void) {
    return overlay.error;
}

void overlay_close(void) {
    db_env_set_func_pread(fetch_pread);
    db_env_set_func_ftruncate(NULL);
    for (struct layer *layer = overlay.layers; layer < overlay.layers + OLD_TREES; layer++)
        if (layer->open) {
            close_descriptor(&layer->original);
            close_descriptor(&layer->copy);
        }
    overlay = (struct overlay){0};
}
