/* Manages the Berkeley DB environment, and writes files through it. */
#include "store/lsm/file/pages_internal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/check.h"
#include "base/cleanup.h"
#include "base/without_const.h"
#include "store/fs/files.h"
#include "store/fs/gather.h"
#include "store/fs/hooks.h"
#include "store/fs/space.h"
#include "store/fs/sync.h"

enum {
    /* When reading, pages only pass through the pool, which is fastest if the pool fits in the
     * CPU's cache. */
    READ_POOL_SIZE = 64 * 1024,
    POOL_SIZE_PER_FILE = 512,
    FIRST_POOL_FILES = 256,
    WRITE_POOL_SIZE = 1024 * 1024,
    /* Pages go to the disk in batches of this many. So the pool always has clean pages to evict,
     * and a sync of the raft log waits behind one batch at most. */
    BATCH_PAGES = 64,
};

static void describe(struct pages *pages, const struct file *file, const char *what,
                     const char *reason) {
    _cleanup_free_ char *path = file_path(file, pages->directory);

    pthread_mutex_lock(&pages->error->lock);
    snprintf(pages->error->message, sizeof pages->error->message, "%s %s: %s", path, what, reason);
    pthread_mutex_unlock(&pages->error->lock);
}

static void mark_damaged(struct pages *pages, const struct file *file, int cause) {
    struct file *shared = without_const(file);

    shared->damaged = true;
    pages->error->cause = cause;
    pages->error->damaged_file = file->number;
}

int pages_damaged(struct pages *pages, const struct file *file, const char *reason) {
    describe(pages, file, "is damaged", reason);
    mark_damaged(pages, file, -EBADMSG);
    return file_read_error(file);
}

/* ENOMEM counts as a full disk. It means that no page could be evicted, since allocations never
 * fail. */
static int write_failed(struct pages *pages, int result) {
    if (result == ENOMEM || store_space_error(-result) == -ENOSPC)
        return -ENOSPC;
    describe(pages, pages->output.file, "cannot be written", db_strerror(result));
    return result > 0 ? -result : -EIO;
}

static int write_dirty_pages(struct pages *pages) {
    DB_MPOOLFILE *pool = pages->output.database->get_mpf(pages->output.database);
    struct gather gather;
    int r, written;

    store_skip_library_syncs(true);
    gather_begin(&gather, pages->output.format.library_checksum);
    r = pool->sync(pool);
    written = gather_end(&gather);
    store_skip_library_syncs(false);
    if (r == 0)
        r = -written;
    return r == 0 ? 0 : write_failed(pages, r);
}

int pages_read_failed(struct pages *pages, const struct file *file, int result) {
    if (result < 0 || result == EINVAL)
        return pages_damaged(pages, file, "a page is invalid or has a wrong checksum");
    /* To read a page, the pool may have to evict a page of the file that is being written. If that
     * fails, the error belongs to the write, not to the file that is being read. */
    if (pages->output.database) {
        int r = write_dirty_pages(pages);

        if (r != 0 || result == ENOMEM)
            return r ?: -ENOSPC;
    }
    describe(pages, file, "cannot be read", strerror(result));
    if (!store_error_passes(-result))
        mark_damaged(pages, file, -result);
    return file_read_error(file);
}

static void ignore_message(const DB_ENV *, const char *, const char *) {
}

/* Berkeley DB panics at a wrong checksum. Immutable files need no recovery, so the environment
 * ignores panics. */
static int open_environment(struct pages *pages) {
    size_t pool_size =
        pages->writes ? WRITE_POOL_SIZE : READ_POOL_SIZE + pages->open_room * POOL_SIZE_PER_FILE;
    DB_ENV *environment;
    int r = db_env_create(&environment, 0);

    if (r != 0)
        return r;
    environment->set_errcall(environment, ignore_message);
    r = environment->set_cachesize(environment, 0, (uint32_t)pool_size, 1);
    if (r == 0)
        r = environment->set_flags(environment, DB_NOPANIC | DB_NOMMAP, 1);
    if (r == 0)
        r = environment->open(environment, pages->directory, DB_CREATE | DB_PRIVATE | DB_INIT_MPOOL,
                              0600);
    if (r == 0)
        pages->environment = environment;
    else
        environment->close(environment, 0);
    return r;
}

void pages_close_file(struct pages *pages, struct open_file *open) {
    free(open->content);
    open->database->close(open->database, DB_NOSYNC);
    pages->open_count--;
    memmove(open, open + 1, (size_t)(pages->open + pages->open_count - open) * sizeof *open);
}

void pages_close_all(struct pages *pages) {
    DB_ENV *environment = TAKE(pages->environment);

    for (size_t i = pages->open_count; i-- > 0;)
        pages_close_file(pages, &pages->open[i]);
    if (!environment)
        return;
    environment->set_flags(environment, DB_NOFLUSH, 1);
    store_skip_library_syncs(true);
    environment->close(environment, 0);
    store_skip_library_syncs(false);
}

static int set_format(DB *database, struct page_format format) {
    int r = database->set_pagesize(database, (uint32_t)format.page_size);

    if (r == 0)
        r = database->set_re_len(database,
                                 (uint32_t)page_content_size(format) + PAGE_CHECKSUM_SIZE);
    if (r == 0)
        r = database->set_re_pad(database, 0);
    return r == 0 && format.library_checksum ? database->set_flags(database, DB_CHKSUM) : r;
}

int pages_open_database(struct pages *pages, const struct file *file,
                        const struct page_format *format, DB **ret) {
    _cleanup_free_ char *path = file_path(file, pages->directory);
    int r = pages->environment ? 0 : open_environment(pages);
    DB *database;

    if (r == 0)
        r = db_create(&database, pages->environment, 0);
    if (r != 0)
        return r;
    r = format ? set_format(database, *format) : 0;
    if (r == 0)
        r = database->open(database, NULL, strrchr(path, '/') + 1, NULL, DB_QUEUE,
                           format ? DB_CREATE | DB_TRUNCATE : DB_RDONLY, 0600);
    if (r == 0)
        *ret = database;
    else
        database->close(database, DB_NOSYNC);
    return r;
}

struct pages *pages_new(const char *directory, size_t open_files_max, struct file_error *error) {
    struct pages *pages = xcalloc(1, sizeof *pages);

    store_hooks_init();
    pages->directory = xstrdup(directory);
    pages->error = error;
    pages->open = xcalloc(open_files_max, sizeof *pages->open);
    pages->open_room = MIN(open_files_max, FIRST_POOL_FILES);
    pages->open_max = open_files_max;
    pthread_mutex_init(&pages->lock, NULL);
    return pages;
}

struct pages *pages_free(struct pages *pages) {
    if (!pages)
        return NULL;
    check(!pages->output.file);
    pages_close_all(pages);
    pthread_mutex_destroy(&pages->lock);
    free(pages->open);
    free(pages->directory);
    free(pages);
    return NULL;
}

/* ---- writing ---- */

int pages_create(struct pages *pages, struct file *file, struct page_format format,
                 size_t usual_page_size) {
    _cleanup_free_ char *path = file_path(file, pages->directory);
    struct page_output *output = &pages->output;
    int r;

    check(!output->file);
    if (!pages->writes)
        pages_close_all(pages); /* a pool for reading is too small */
    pages->writes = true;
    *output = (struct page_output){
        .file = file,
        .format = format,
        .content_size = page_content_size(format),
        .batch_pages = BATCH_PAGES * usual_page_size / format.page_size,
    };
    output->descriptor = store_open(path, O_WRONLY | O_CREAT | O_TRUNC, 0600);
    if (output->descriptor < 0)
        return write_failed(pages, errno);
    store_skip_library_syncs(true);
    r = pages_open_database(pages, file, &format, &output->database);
    store_skip_library_syncs(false);
    return r == 0 ? 0 : write_failed(pages, r);
}

/* ENOMEM means that no page could be evicted, and so does EIO, whatever the error of the write was.
 * Writing the dirty pages then reveals the real error. */
static int pool_failed(struct pages *pages, int result) {
    if (result != ENOMEM && result != EIO)
        return write_failed(pages, result);
    return write_dirty_pages(pages) ?: write_failed(pages, result);
}

/* Stores a whole record, which the library pads, or a part of one. */
static int put_record(struct pages *pages, DBT value) {
    DB *database = pages->output.database;
    DBT key = {.data = &pages->output.records, .size = sizeof pages->output.records};
    int r = database->put(database, NULL, &key, &value, 0);

    return r == 0 ? 0 : pool_failed(pages, r);
}

/* Starts a record with `start`. The rest of the content is then written directly into the record's
 * page, which saves a copy. */
static int begin_record(struct pages *pages, struct bytes start) {
    struct page_output *output = &pages->output;
    DB_MPOOLFILE *pool = output->database->get_mpf(output->database);
    db_pgno_t number = ++output->records;
    int r =
        put_record(pages, (DBT){.data = without_const(start.data), .size = (uint32_t)start.size});

    if (r != 0)
        return r;
    r = pool->get(pool, &number, NULL, 0, &output->page);
    return r == 0 ? 0 : pool_failed(pages, r);
}

static uint8_t *content_of(const struct page_output *output) {
    return output->page + page_content_offset(output->format);
}

static void unpin_output(struct page_output *output) {
    DB_MPOOLFILE *pool = output->page ? output->database->get_mpf(output->database) : NULL;

    if (pool)
        pool->put(pool, TAKE(output->page), DB_PRIORITY_UNCHANGED, 0);
}

/* Stores the checksum with a put, which also marks the page as dirty again. The pool may have
 * written the page while it was incomplete. */
static int end_record(struct pages *pages) {
    struct page_output *output = &pages->output;
    uint32_t checksum = page_checksum(output->file, output->records,
                                      (struct bytes){content_of(output), output->content_size});
    int r;

    unpin_output(output);
    output->filled = 0;
    r = put_record(pages, (DBT){.data = &checksum,
                                .size = PAGE_CHECKSUM_SIZE,
                                .dlen = PAGE_CHECKSUM_SIZE,
                                .doff = (uint32_t)output->content_size,
                                .flags = DB_DBT_PARTIAL});
    if (r != 0)
        return r;
    if ((output->records + 1) % output->batch_pages != 0) /* page 0 holds no record */
        return 0;
    r = write_dirty_pages(pages);
    if (r == 0)
        store_write_out(output->descriptor, (off_t)output->format.page_size);
    return r;
}

int pages_append(struct pages *pages, struct bytes data) {
    struct page_output *output = &pages->output;
    int r = 0;

    while (r == 0 && data.size > 0) {
        const struct bytes part = {data.data,
                                   MIN(data.size, output->content_size - output->filled)};

        if (output->page)
            memcpy(content_of(output) + output->filled, part.data, part.size);
        else
            r = begin_record(pages, part);
        output->filled += part.size;
        data = (struct bytes){data.data + part.size, data.size - part.size};
        if (r == 0 && output->filled == output->content_size)
            r = end_record(pages);
    }
    return r;
}

static void close_output(struct page_output *output) {
    unpin_output(output);
    store_skip_library_syncs(true);
    if (output->database)
        output->database->close(output->database, DB_NOSYNC);
    store_skip_library_syncs(false);
    if (output->descriptor >= 0)
        close(output->descriptor);
    *output = (struct page_output){0};
}

/* The header is written directly to the file, because the pool ignores a request to mark a page as
 * dirty. */
static int seal_header(struct pages *pages) {
    DB_MPOOLFILE *pool = pages->output.database->get_mpf(pages->output.database);
    uint8_t header[PAGE_SIZE_MIN];
    void *page;
    int r = pool->get(pool, &(db_pgno_t){0}, NULL, 0, &page);

    if (r == 0) {
        memcpy(header, page, sizeof header);
        page_seal_header(pages->output.file, header);
        r = pool->put(pool, page, DB_PRIORITY_UNCHANGED, 0);
    }
    if (r == 0)
        r = -store_write_at(pages->output.descriptor, header, sizeof header, 0);
    return r == 0 ? 0 : write_failed(pages, r);
}

int pages_finish(struct pages *pages) {
    struct page_output *output = &pages->output;
    int r = output->page ? end_record(pages) : 0;

    if (r == 0)
        r = write_dirty_pages(pages);
    if (r == 0 && !output->format.library_checksum)
        r = seal_header(pages);
    if (r != 0)
        return r;
    store_sync_data(output->descriptor);
    output->file->size = ((uint64_t)output->records + 1) * output->format.page_size;
    close_output(output);
    return 0;
}

/* Also closes the environment, because nothing else drops the file's dirty pages. */
void pages_discard(struct pages *pages) {
    _cleanup_free_ char *path = NULL;

    if (!pages->output.file)
        return;
    path = file_path(pages->output.file, pages->directory);
    close_output(&pages->output);
    pages_close_all(pages);
    (void)store_unlink(path);
}
