#include "raftkvctl/pull/tree_listing.h"

#include <errno.h>
#include <openssl/evp.h>

#include "base/check.h"
#include "base/cleanup.h"
#include "raftkvctl/input/walk.h"
#include "raftkvctl/pull/permissions.h"

struct scan {
    const char *top;
    struct buffer files; /* an array of struct listed_file */
    EVP_MD *algorithm;
    EVP_MD_CTX *whole, *single;
};

static void hash(EVP_MD_CTX *context, const void *data, size_t size) {
    check(EVP_DigestUpdate(context, data, size) == 1);
}

static int hash_permissions(EVP_MD_CTX *context, int fd) {
    _cleanup_(file_permissions_deinit) struct file_permissions found = {0};
    int r = file_permissions_read(&found, fd);
    const uint64_t numbers[] = {found.owner, found.group, found.acl.size, found.label.size};

    hash(context, numbers, sizeof numbers);
    hash(context, found.acl.data, found.acl.size);
    hash(context, found.label.data, found.label.size);
    return r;
}

static int hash_entry(EVP_MD_CTX *context, const struct walk_entry *entry) {
    const mode_t mode = entry->status.stx_mode;
    _cleanup_close_ int fd = -1;
    char piece[16384];
    ssize_t size;
    int r;

    hash(context, &mode, sizeof mode);
    if (S_ISLNK(mode)) {
        size = readlinkat(entry->at, entry->name, piece, sizeof piece);
        if (size < 0)
            return -errno;
        hash(context, piece, (size_t)size);
    }
    if (!S_ISREG(mode) && !S_ISDIR(mode))
        return 0;
    fd = walk_entry_open(entry);
    if (fd < 0)
        return fd;
    r = hash_permissions(context, fd);
    if (r < 0 || S_ISDIR(mode))
        return r;
    while ((size = read(fd, piece, sizeof piece)) > 0)
        hash(context, piece, (size_t)size);
    return size < 0 ? -errno : 0;
}

static int add_entry(void *data, struct walk_entry *entry, struct failure *failure) {
    struct scan *scan = data;
    struct listed_file file = {
        .modified = {entry->status.stx_mtime.tv_sec, entry->status.stx_mtime.tv_nsec}};
    int r;

    if (entry->status.stx_attributes & STATX_ATTR_MOUNT_ROOT)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "%s/%s is a mount point, which pull cannot replace.", scan->top,
                           entry->path);
    check(EVP_DigestInit_ex(scan->single, scan->algorithm, NULL) == 1);
    r = hash_entry(scan->single, entry);
    if (r < 0)
        return r;
    check(EVP_DigestFinal_ex(scan->single, file.digest, NULL) == 1);
    hash(scan->whole, entry->path, strlen(entry->path) + 1);
    hash(scan->whole, file.digest, sizeof file.digest);
    if (S_ISDIR(entry->status.stx_mode))
        return 0;
    file.path = xstrdup(entry->path);
    buffer_append(&scan->files, &file, sizeof file);
    return 0;
}

static int compare_with_path(const void *path, const void *file) {
    return strcmp(path, ((const struct listed_file *)file)->path);
}

static int compare_files(const void *a, const void *b) {
    return compare_with_path(((const struct listed_file *)a)->path, b);
}

int tree_listing_read(struct tree_listing *list, int fd, const char *top, struct failure *failure) {
    struct scan scan = {.top = top,
                        .algorithm = EVP_MD_fetch(NULL, "SHA256", NULL),
                        .whole = EVP_MD_CTX_new(),
                        .single = EVP_MD_CTX_new()};
    const struct directory_walk walk = {.visit = add_entry, .data = &scan, .top = top};
    int r;

    check(scan.whole && scan.single && EVP_DigestInit_ex(scan.whole, scan.algorithm, NULL) == 1);
    r = directory_walk(fd, &walk, failure);
    check(EVP_DigestFinal_ex(scan.whole, list->digest, NULL) == 1);
    EVP_MD_CTX_free(scan.whole);
    EVP_MD_CTX_free(scan.single);
    EVP_MD_free(scan.algorithm);

    list->files = (struct listed_file *)scan.files.data;
    list->count = scan.files.size / sizeof *list->files;
    if (list->count > 0)
        qsort(list->files, list->count, sizeof *list->files, compare_files);
    return r;
}

const struct listed_file *tree_listing_find(const struct tree_listing *list, const char *path) {
    if (list->count == 0)
        return NULL;
    return bsearch(path, list->files, list->count, sizeof *list->files, compare_with_path);
}

void tree_listing_deinit(struct tree_listing *list) {
    for (size_t i = 0; i < list->count; i++)
        free(list->files[i].path);
    free(list->files);
}
