/* Reads pages for several lanes, which share one set of open files. */
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/vfs.h>

#include "base/check.h"
#include "base/cleanup.h"
#include "base/progress.h"
#include "store/fs/fetch.h"
#include "store/fs/sync.h"
#include "store/lsm/file/pages_internal.h"

enum { FETCH_SIZE_MAX = 256 * 1024 }; /* the largest single read from the disk */

/* One call of pages_read(). */
struct page_read {
    struct pages *pages;
    const struct file *file;
    bool may_wait;
    struct fetch fetch;
    struct open_file *open; /* valid while the lock is held */
};

/* Returns the file's index among the open files, or the index at which to insert it. */
static size_t place_of(const struct pages *pages, const struct file *file) {
    size_t low = 0, high = pages->open_count;

    while (low < high) {
        size_t middle = (low + high) / 2;

        if (pages->open[middle].number < file->number)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static struct open_file *find_open(const struct pages *pages, const struct file *file) {
    size_t i = place_of(pages, file);

    return i < pages->open_count && pages->open[i].number == file->number ? &pages->open[i] : NULL;
}

void pages_close(struct pages *pages, const struct file *file) {
    struct open_file *open;

    pthread_mutex_lock(&pages->lock);
    open = find_open(pages, file);
    if (open)
        pages_close_file(pages, open);
    pthread_mutex_unlock(&pages->lock);
}

int pages_check_size(struct pages *pages, const struct file *file) {
    _cleanup_free_ char *path = file_path(file, pages->directory);
    struct stat status;

    if (stat(path, &status) < 0)
        return pages_read_failed(pages, file, errno);
    if ((uint64_t)status.st_size != file->size)
        return pages_damaged(pages, file, "its size differs from that in the manifest");
    return 0;
}

/* Chooses a pseudo-random file to close. A scan of the history visits its files in turn, so the
 * least recently used file would always be the next one needed. The loop ends because there are
 * more files than lanes that could be waiting. */
static struct open_file *choose_victim(struct pages *pages) {
    for (;;) {
        uint32_t fraction = ++pages->evictions * 0x9e3779b9U;
        struct open_file *open = &pages->open[(uint64_t)fraction * pages->open_count >> 32];

        if (open->waiters == 0)
            return open;
    }
}

static bool has_waiters(const struct pages *pages) {
    for (size_t i = 0; i < pages->open_count; i++)
        if (pages->open[i].waiters > 0)
            return true;
    return false;
}

/* Makes room for one more open file. A pool cannot grow while it is open, so it is replaced. */
static void make_room(struct pages *pages) {
    if (pages->open_room == pages->open_max || has_waiters(pages)) {
        pages_close_file(pages, choose_victim(pages));
        return;
    }
    pages_close_all(pages);
    pages->open_room = MIN(2 * pages->open_room, pages->open_max);
}

/* Verifies the file's header. Berkeley DB trusts a header that has no checksum: it divides by one
 * field, and uses another as a length to copy. This also fetches what the library needs to open the
 * file. Returns what the library would: 0 or an errno. */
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
    size_t place;
    int r;

    if (pages->open_count == pages->open_room)
        make_room(pages);
    r = pages_open_database(pages, file, NULL, &database);
    if (r != 0)
        return r;
    place = place_of(pages, file);
    *ret = &pages->open[place];
    memmove(*ret + 1, *ret, (pages->open_count++ - place) * sizeof **ret);
    **ret = (struct open_file){.number = file->number,
                               .database = database,
                               .format = format,
                               .content = xmalloc(page_content_size(format))};
    return 0;
}

/* Opens read->file. The lock is released while the header is read, so another lane may open the
 * file first. */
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
    return r == 0 ? 0 : pages_read_failed(pages, read->file, r);
}

/* Reads `size` bytes from the disk, starting at the page that Berkeley DB could not get without
 * waiting. Releases the lock meanwhile. */
static void fetch_pages(struct page_read *read, size_t size) {
    struct fetch *fetch = &read->fetch;

    read->open->waiters++;
    pthread_mutex_unlock(&read->pages->lock);
    /* Ignore a failure. The library then reads the page itself, and retries as usual. */
    (void)fetch_read(fetch, fetch->fd, fetch->offset, size);
    pthread_mutex_lock(&read->pages->lock);
    read->open = find_open(read->pages, read->file);
    check(read->open);
    read->open->waiters--;
}

static DB_MPOOLFILE *pool_of(const struct page_read *read) {
    return read->open->database->get_mpf(read->open->database);
}

/* Gets a record's page from the pool; a record has the number of its page. DB->get() would also
 * need a cursor and the file's first page, which takes longer than reading the record. */
static int pin_page(struct page_read *read, db_pgno_t number, bool waits, size_t fetch_size,
                    uint8_t **ret) {
    DB_MPOOLFILE *pool = pool_of(read);
    int r;

    fetch_begin(&read->fetch, waits, fetch_size);
    r = pool->get(pool, &number, NULL, 0, ret);
    fetch_end();
    return r;
}

/* Copies the content of one page from `start` on. `size` is the total that remains to be read,
 * including the bytes in the following pages. */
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
        return pages_read_failed(read->pages, read->file, r);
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

/* On tmpfs, reads are always ordinary blocking reads. There is no disk to wait for, and tmpfs
 * refuses RWF_NOWAIT. */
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
    /* A read that must not wait only tries the lock, because its holder may be opening a file, or
     * waiting for a CPU. */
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
