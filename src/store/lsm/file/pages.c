#include "store/lsm/file/pages.h"

#include <db.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdio.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "base/check.h"
#include "base/cleanup.h"
#include "base/defect.h"
#include "base/progress.h"
#include "base/without_const.h"
#include "store/fs/fetch.h"
#include "store/fs/gather.h"
#include "store/fs/hooks.h"
#include "store/fs/space.h"
#include "store/fs/sync.h"

enum {
    /* Pages that are read only pass through the pool, which is fastest within the CPU's cache. */
    READ_POOL_SIZE = 64 * 1024,
    POOL_SIZE_PER_FILE = 512,
    WRITE_POOL_SIZE = 1024 * 1024,
    /* Pages go to the disk in batches: the pool always has clean pages to evict, and a sync of the
     * raft log waits behind one batch at most. */
    BATCH_PAGES = 64,
    FETCH_SIZE_MAX = 256 * 1024, /* of one read from the disk */
};

struct open_file {
    uint64_t number;
    DB *database;
    struct page_format format;
    db_pgno_t page;   /* the one in which the last read ended; 0: none */
    uint8_t *content; /* of that page */
    unsigned waiters; /* lanes that are using its descriptor without the lock */
};

struct pages {
    char *directory;
    struct file_error *error;
    struct raw_pages *raw;
    bool avoids_waiting;  /* in the library, because other lanes need it */
    pthread_mutex_t lock; /* for the environment and the open files */
    DB_ENV *environment;  /* opened on demand */
    bool writes;          /* it has created a file */
    struct open_file *open;
    size_t open_count, open_max;
    uint32_t evictions;

    struct page_output {
        struct file *file;
        int descriptor;
        DB *database;
        uint8_t *page; /* of an incomplete record; pinned in the pool */
        struct page_format format;
        size_t content_size, batch_pages, filled;
        db_recno_t records;
    } output;
};

static void describe(struct pages *pages, const struct file *file, const char *what,
                     const char *reason) {
    _cleanup_free_ char *path = file_path(file, pages->directory);

    pthread_mutex_lock(&pages->error->lock);
    snprintf(pages->error->message, sizeof pages->error->message, "%s %s: %s", path, what, reason);
    pthread_mutex_unlock(&pages->error->lock);
}

static void mark_damaged(struct pages *pages, const struct file *file) {
    struct file *shared = without_const(file);

    shared->damaged = true;
    pages->error->damaged_file = file->number;
}

int pages_damaged(struct pages *pages, const struct file *file, const char *reason) {
    describe(pages, file, "is damaged", reason);
    mark_damaged(pages, file);
    return file_read_error(file);
}

/* ENOMEM means that no page could be evicted; allocations never fail. */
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

/* `result` is Berkeley DB's: an errno, or a negative code of its own. */
static int read_failed(struct pages *pages, const struct file *file, int result) {
    if (result < 0 || result == EINVAL)
        return pages_damaged(pages, file, "a page is invalid or has a wrong checksum");
    /* To read a page, the pool may have to evict one of the file that is being written. If it
     * can't, the write has failed, and nothing is wrong with the file that is read. */
    if (pages->output.database) {
        int r = write_dirty_pages(pages);

        if (r != 0 || result == ENOMEM)
            return r ?: -ENOSPC;
    }
    describe(pages, file, "cannot be read", strerror(result));
    if (!store_error_passes(-result))
        mark_damaged(pages, file);
    return file_read_error(file);
}

static void ignore_message(const DB_ENV *environment, const char *prefix, const char *message) {
    (void)environment;
    (void)prefix;
    (void)message;
}

/* Berkeley DB panics at a wrong checksum. Immutable files need no recovery, so that is ignored. */
static int open_environment(struct pages *pages) {
    size_t pool_size =
        pages->writes ? WRITE_POOL_SIZE : READ_POOL_SIZE + pages->open_max * POOL_SIZE_PER_FILE;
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

static void close_file(struct pages *pages, struct open_file *open) {
    free(open->content);
    open->database->close(open->database, DB_NOSYNC);
    *open = pages->open[--pages->open_count];
}

void pages_close_all(struct pages *pages) {
    DB_ENV *environment = TAKE(pages->environment);

    for (size_t i = pages->open_count; i-- > 0;)
        close_file(pages, &pages->open[i]);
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

/* Creates the database if a format is given. */
static int open_database(struct pages *pages, const struct file *file,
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

/* ---- reading ---- */

/* One call of pages_read(). */
struct page_read {
    struct pages *pages;
    const struct file *file;
    bool may_wait;
    struct fetch fetch;
    struct open_file *open; /* valid while the lock is held */
};

static struct open_file *find_open(const struct pages *pages, const struct file *file) {
    for (size_t i = 0; i < pages->open_count; i++)
        if (pages->open[i].number == file->number)
            return &pages->open[i];
    return NULL;
}

void pages_close(struct pages *pages, const struct file *file) {
    struct open_file *open;

    pthread_mutex_lock(&pages->lock);
    open = find_open(pages, file);
    if (open)
        close_file(pages, open);
    pthread_mutex_unlock(&pages->lock);
}

int pages_check_size(struct pages *pages, const struct file *file) {
    _cleanup_free_ char *path = file_path(file, pages->directory);
    struct stat status;

    if (stat(path, &status) < 0)
        return read_failed(pages, file, errno);
    if ((uint64_t)status.st_size != file->size)
        return pages_damaged(pages, file, "its size differs from that in the manifest");
    return 0;
}

/* Pseudo-random: a scan of the history visits its files in turn, so the least recently used one
 * would always be the next that is needed. There are more files than lanes that could wait. */
static struct open_file *choose_victim(struct pages *pages) {
    for (;;) {
        uint32_t fraction = ++pages->evictions * 0x9e3779b9U;
        struct open_file *open = &pages->open[(uint64_t)fraction * pages->open_count >> 32];

        if (open->waiters == 0)
            return open;
    }
}

/* Berkeley DB trusts a header that lacks its checksum: it divides by one field, and copies as many
 * bytes as another says. This also fetches what the library needs to open the file. Returns what
 * the library would: 0 or an errno. */
static int check_header(struct page_read *read, struct page_format *ret) {
    _cleanup_free_ char *path = file_path(read->file, read->pages->directory);
    _cleanup_close_ int fd = store_open(path, O_RDONLY, 0);
    int r = fd < 0 ? -errno : fetch_read(&read->fetch, fd, 0, PAGE_SIZE_MAX);
    uint8_t header[PAGE_SIZE_MIN];

    if (r < 0 || read->fetch.data.size < sizeof header)
        return r < 0 ? -r : EINVAL;
    memcpy(header, read->fetch.data.data, sizeof header);
    return page_format_from_header(read->file, header, ret) ? 0 : EINVAL;
}

/* Returns 0 or the library's error. */
static int add_open_file(struct pages *pages, const struct file *file, struct page_format format,
                         struct open_file **ret) {
    DB *database = NULL;
    int r;

    if (pages->open_count == pages->open_max)
        close_file(pages, choose_victim(pages));
    r = open_database(pages, file, NULL, &database);
    if (r != 0)
        return r;
    *ret = &pages->open[pages->open_count++];
    **ret = (struct open_file){.number = file->number,
                               .database = database,
                               .format = format,
                               .content = xmalloc(page_content_size(format))};
    return 0;
}

/* Releases the lock while it waits, so another lane may open the file first. */
static int open_file(struct page_read *read) {
    struct pages *pages = read->pages;
    struct page_format format = {0};
    int r;

    if (!read->may_wait)
        return -EAGAIN;
    pthread_mutex_unlock(&pages->lock);
    r = check_header(read, &format);
    pthread_mutex_lock(&pages->lock);
    read->open = find_open(pages, read->file);
    if (r == 0 && !read->open) {
        fetch_begin(&read->fetch, true, 0);
        r = add_open_file(pages, read->file, format, &read->open);
        fetch_end();
    }
    return r == 0 ? 0 : read_failed(pages, read->file, r);
}

/* Waits without the lock for the page that the library lacked, and for those after it. */
static void fetch_pages(struct page_read *read, size_t size) {
    struct fetch *fetch = &read->fetch;

    read->open->waiters++;
    pthread_mutex_unlock(&read->pages->lock);
    /* After a failure the library reads the page itself, and retries as usual. */
    (void)fetch_read(fetch, fetch->fd, fetch->offset, size);
    pthread_mutex_lock(&read->pages->lock);
    read->open = find_open(read->pages, read->file);
    check(read->open);
    read->open->waiters--;
}

static DB_MPOOLFILE *pool_of(const struct page_read *read) {
    return read->open->database->get_mpf(read->open->database);
}

/* A record has the number of its page. DB->get() would also need a cursor and the file's first
 * page, which takes longer than reading the record. */
static int pin_page(struct page_read *read, db_pgno_t number, bool waits, size_t fetch_size,
                    uint8_t **ret) {
    DB_MPOOLFILE *pool = pool_of(read);
    int r;

    fetch_begin(&read->fetch, waits, fetch_size);
    r = pool->get(pool, &number, NULL, 0, ret);
    fetch_end();
    return r;
}

/* Copies a part of a page. `size` is what remains to be read, also from the following pages. */
static int read_page(struct page_read *read, db_pgno_t number, size_t start, uint8_t *data,
                     size_t size) {
    const struct page_format format = read->open->format;
    size_t content_size = page_content_size(format);
    size_t fetch_size = MIN(howmany(start + size, content_size) * format.page_size, FETCH_SIZE_MAX);
    uint8_t *page = NULL, *content;
    int r = pin_page(read, number, !read->pages->avoids_waiting, fetch_size, &page);
    bool is_intact;

    if (read->fetch.refused && !read->may_wait)
        return -EAGAIN;
    if (read->fetch.refused) {
        fetch_pages(read, fetch_size);
        r = pin_page(read, number, true, 0, &page);
    }
    if (r != 0)
        return read_failed(read->pages, read->file, r);
    progress_report();
    content = page + page_content_offset(format);
    is_intact = page_content_is_intact(read->file, number, (struct bytes){content, content_size});
    memcpy(data, content + start, MIN(size, content_size - start));
    if (is_intact && size <= content_size - start) {
        memcpy(read->open->content, content, content_size);
        read->open->page = number;
    }
    pool_of(read)->put(pool_of(read), page, DB_PRIORITY_UNCHANGED, 0);
    if (!is_intact)
        return pages_damaged(read->pages, read->file,
                             "a page has a wrong checksum or belongs elsewhere");
    return 0;
}

static int read_pages(struct page_read *read, uint64_t offset, uint8_t *data, size_t size) {
    int r = read->open ? 0 : open_file(read);

    while (r == 0 && read->open && size > 0) {
        size_t content_size = page_content_size(read->open->format), start = offset % content_size;
        size_t part = MIN(size, content_size - start);
        db_pgno_t number = (db_pgno_t)(offset / content_size + 1);

        if (number == read->open->page && number != 0)
            memcpy(data, read->open->content + start, part);
        else
            r = read_page(read, number, start, data, size);
        data += part;
        offset += part;
        size -= part;
    }
    return r;
}

/* tmpfs has no disk to wait for, but refuses reads that must not wait. */
void pages_share(struct pages *pages) {
    struct statfs status;

    pages->avoids_waiting = statfs(pages->directory, &status) < 0 || status.f_type != TMPFS_MAGIC;
}

void pages_use_raw(struct pages *pages, struct raw_pages *raw) {
    pages->raw = raw;
}

int pages_read(struct pages *pages, const struct file *file, uint64_t offset, uint8_t *data,
               size_t size, bool may_wait) {
    struct page_read read = {pages, file, .may_wait = may_wait || !pages->avoids_waiting};
    int r;

    if (pages->raw)
        return raw_pages_read(pages->raw, pages->directory, file, offset, data, size) < size
                   ? pages_damaged(pages, file, "a page is unreadable")
                   : 0;
    /* The lane that has the lock may be opening a file, or waiting for a CPU. */
    if (read.may_wait)
        pthread_mutex_lock(&pages->lock);
    else if (pthread_mutex_trylock(&pages->lock) != 0)
        return -EAGAIN;
    read.open = find_open(pages, file);
    r = read_pages(&read, offset, data, size);
    pthread_mutex_unlock(&pages->lock);
    buffer_deinit(&read.fetch.data);
    return r;
}

/* ---- writing ---- */

int pages_create(struct pages *pages, struct file *file, struct page_format format,
                 size_t usual_page_size) {
    _cleanup_free_ char *path = file_path(file, pages->directory);
    struct page_output *output = &pages->output;
    int r;

    check(!output->file);
    if (!pages->writes)
        pages_close_all(pages); /* its pool is too small */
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
    r = open_database(pages, file, &format, &output->database);
    store_skip_library_syncs(false);
    return r == 0 ? 0 : write_failed(pages, r);
}

/* With ENOMEM, writing the pages shows why none could be evicted. */
static int pool_failed(struct pages *pages, int result) {
    return result == ENOMEM ? write_dirty_pages(pages) ?: -ENOSPC : write_failed(pages, result);
}

/* Stores a whole record, which the library pads, or a part of one. */
static int put_record(struct pages *pages, DBT value) {
    DB *database = pages->output.database;
    DBT key = {.data = &pages->output.records, .size = sizeof pages->output.records};
    int r = database->put(database, NULL, &key, &value, 0);

    return r == 0 ? 0 : pool_failed(pages, r);
}

/* The rest of the content goes directly into the record's page, which saves a copy. */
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

/* The page may have been written while it was incomplete. Only a put marks it as dirty again. */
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

/* Written directly, because the pool ignores a request to mark a page as dirty. */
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
    if (!DEFECT(MANIFEST_BEFORE_FILES))
        store_sync_data(output->descriptor);
    output->file->size = ((uint64_t)output->records + 1) * output->format.page_size;
    close_output(output);
    return 0;
}

/* Only closing the environment drops the file's dirty pages. */
void pages_discard(struct pages *pages) {
    _cleanup_free_ char *path = NULL;

    if (!pages->output.file)
        return;
    path = file_path(pages->output.file, pages->directory);
    close_output(&pages->output);
    pages_close_all(pages);
    (void)unlink(path);
}
