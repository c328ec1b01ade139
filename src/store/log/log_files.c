#include "store/log/log_files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "store/fs/directory.h"
#include "store/fs/files.h"
#include "store/fs/space.h"
#include "store/fs/sync.h"
#include "store/log/log_check.h"

/* How the library begins each file: the header of a record (offset of the previous one, length,
 * checksum), then magic, version, size of the file, and a field that is not used. */
struct file_header {
    uint32_t previous;
    uint32_t length;
    uint32_t checksum;
    uint32_t magic;
    uint32_t version;
    uint32_t file_size;
    uint32_t unused;
};

enum {
    FILE_MAGIC = 0x040988,
    NAME_SIZE = 32,
    FILE_NUMBER_MAX = 2000000000, /* the library's own limit */
    LIBRARY_HEADER_SIZE = 12,     /* before each record */
    CHUNK_SIZE = 64 * 1024,
};

static const char floor_name[] = "floor";

int log_damaged(struct failure *failure, const char *directory, uint32_t file, const char *format,
                ...) {
    char what[200];
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(what, sizeof what, format, arguments);
    va_end(arguments);
    if (file == 0)
        return failure_set_damage(failure, ERROR_INTERNAL, DAMAGE_MEMBER, DAMAGE_ADVICE, "%s: %s",
                                  directory, what);
    return failure_set_damage(failure, ERROR_INTERNAL, DAMAGE_MEMBER, DAMAGE_ADVICE,
                              "%s/log.%010" PRIu32 ": %s", directory, file, what);
}

char *log_file_path(const char *directory, uint32_t file) {
    return xasprintf("%s/log.%010" PRIu32, directory, file);
}

/* The number of a log file's name; 0 when it is the name of something else. */
static uint32_t parse_name(const char *name) {
    char again[NAME_SIZE];
    unsigned long number;

    if (strncmp(name, "log.", 4) != 0 || strspn(name + 4, "0123456789") != strlen(name + 4))
        return 0;
    number = strtoul(name + 4, NULL, 10);
    if (number == 0 || number > FILE_NUMBER_MAX)
        return 0;
    snprintf(again, sizeof again, "log.%010lu", number);
    return strcmp(name, again) == 0 ? (uint32_t)number : 0;
}

/* Calls visit for each log file. */
static int walk(const char *path,
                int (*visit)(void *data, int directory, const char *name, uint32_t file),
                void *data) {
    _cleanup_closedir_ DIR *directory = opendir(path);
    struct dirent *entry;

    if (!directory)
        return -errno;
    while (errno = 0, entry = readdir(directory)) {
        uint32_t file = parse_name(entry->d_name);
        int r = file ? visit(data, dirfd(directory), entry->d_name, file) : 0;

        if (r < 0)
            return r;
    }
    return -errno;
}

/* Of the files from number `from` on. */
struct count {
    uint32_t from, first, last, count;
};

static int count_file(void *data, int directory, const char *name, uint32_t file) {
    struct count *count = data;

    (void)directory;
    (void)name;
    if (file < count->from)
        return 0;
    if (count->count == 0 || file < count->first)
        count->first = file;
    if (file > count->last)
        count->last = file;
    count->count++;
    return 0;
}

void log_files_span(const char *directory, uint32_t *ret_first, uint32_t *ret_last) {
    struct count count = {0};

    (void)walk(directory, count_file, &count);
    *ret_first = count.first;
    *ret_last = count.last;
}

static bool all_zero(const uint8_t *data, size_t size) {
    return size == 0 || (data[0] == 0 && memcmp(data, data + 1, size - 1) == 0);
}

static int open_file(const char *directory, uint32_t file, int flags) {
    _cleanup_free_ char *path = log_file_path(directory, file);
    int fd = store_open(path, flags, 0600);

    return fd < 0 ? -errno : fd;
}

static bool is_header(const struct file_header *header) {
    return header->magic == FILE_MAGIC && header->length == sizeof *header;
}

/* The library itself makes its files one byte shorter than it says. */
static bool is_too_short(const struct file_header *header, const struct stat *status) {
    return status->st_size + 1 < (off_t)header->file_size;
}

int log_file_check_header(const char *directory, uint32_t file) {
    _cleanup_close_ int fd = open_file(directory, file, O_RDONLY);
    struct file_header header = {0};
    ssize_t n = fd < 0 ? fd : store_read_at(fd, &header, sizeof header, 0);
    struct stat status;

    if (n < 0)
        return (int)n;
    if (fstat(fd, &status) < 0)
        return -errno;
    return is_header(&header) && !is_too_short(&header, &status) ? 0 : -EBADMSG;
}

/* Whether the library has written to the file, and its size as the header says; then it must have
 * that size. */
static int look_at(const char *directory, uint32_t file, bool *ret_begun, uint32_t *ret_size,
                   struct failure *failure) {
    _cleanup_close_ int fd = open_file(directory, file, O_RDONLY);
    struct file_header header = {0};
    struct stat st;
    ssize_t n;

    if (fd < 0)
        return failure_set(failure, ERROR_INTERNAL, "%s/log.%010" PRIu32 ": can't be opened (%s).",
                           directory, file, strerror(-fd));
    n = store_read_at(fd, &header, sizeof header, 0);
    if (n < 0 || fstat(fd, &st) < 0)
        return failure_damage(failure, store_damage_of((int)n, DAMAGE_MEMBER),
                              failure_set(failure, ERROR_INTERNAL,
                                          "%s/log.%010" PRIu32 ": can't be read (%s).", directory,
                                          file, strerror(n < 0 ? (int)-n : errno)));
    *ret_begun = !all_zero((const uint8_t *)&header, sizeof header);
    if (!*ret_begun)
        return 0;
    if (!is_header(&header))
        return log_damaged(failure, directory, file, "has an invalid header");
    if (is_too_short(&header, &st))
        return log_damaged(failure, directory, file, "is too short: %jd of %" PRIu32 " bytes",
                           (intmax_t)st.st_size, header.file_size);
    *ret_size = header.file_size;
    return 0;
}

int log_files_list(const char *directory, uint32_t first, struct log_files *ret,
                   struct failure *failure) {
    struct count count = {.from = first};
    struct log_files files = {0};
    int r = walk(directory, count_file, &count);

    if (r < 0)
        return failure_set(failure, ERROR_INTERNAL, "%s: can't be read (%s).", directory,
                           strerror(-r));
    files.first = count.first;
    files.last = count.last;
    for (uint32_t file = count.first; count.count && file <= count.last; file++) {
        _cleanup_free_ char *path = log_file_path(directory, file);
        bool begun = false;

        if (access(path, F_OK) < 0 && errno == ENOENT)
            return log_damaged(failure, directory, file, "is missing");
        r = look_at(directory, file, &begun, &files.file_size, failure);
        if (r != 0)
            return r;
        if (begun && files.begun + 1 < file && file > files.first)
            return log_damaged(failure, directory, files.begun ? files.begun + 1 : files.first,
                               "contains only zeros");
        if (begun)
            files.begun = file;
    }
    *ret = files;
    return 0;
}

int log_file_prepare(const char *directory, uint32_t file, uint32_t size) {
    _cleanup_close_ int fd = open_file(directory, file, O_RDWR | O_CREAT | O_TRUNC);

    if (fd < 0)
        return fd;
    if (ftruncate(fd, size) < 0)
        return -errno;
    store_sync(fd);
    return store_sync_directory(directory);
}

/* The kernel caches each write as one folio, and every later flush into it dirties all of that.
 * With large folios, /proc/PID/io counts about 4 KiB more for each sync than ext4 really writes. */
int log_file_fill(const char *directory, struct position from, uint32_t size) {
    static const uint8_t zeros[8192];
    _cleanup_close_ int fd = open_file(directory, from.file, O_RDWR);
    int r = fd < 0 ? fd : 0;

    for (uint32_t done = 0; r == 0 && done < size; done += sizeof zeros)
        r = store_write_if_free(fd, zeros, size - done < sizeof zeros ? size - done : sizeof zeros,
                                from.offset + done);
    return r;
}

int log_files_remove(const char *directory, uint32_t first) {
    struct count count = {0};
    int r = walk(directory, count_file, &count);

    for (uint32_t file = count.first; r == 0 && count.count > 0 && file < first; file++) {
        _cleanup_free_ char *path = log_file_path(directory, file);

        r = store_unlink(path);
    }
    return r;
}

/* Reads a file from an offset to its end. */
static int read_rest(int fd, uint32_t from, uint8_t **ret, size_t *ret_size) {
    _cleanup_free_ uint8_t *data = NULL;
    struct stat st;
    ssize_t n;

    *ret = NULL;
    *ret_size = 0;
    if (fstat(fd, &st) < 0)
        return -errno;
    if (st.st_size <= (off_t)from || st.st_size > UINT32_MAX)
        return st.st_size > UINT32_MAX ? -EFBIG : 0;
    data = xmalloc((size_t)st.st_size - from);
    n = store_read_at(fd, data, (size_t)st.st_size - from, from);
    if (n < 0)
        return (int)n;
    *ret = TAKE(data);
    *ret_size = (size_t)n;
    return 0;
}

/* Looks for whole records at any offset: what is broken says nothing about where the next begins.
 * From `nonzero` on there are only zeros, with which a record may end. */
static void search_records(const uint8_t *data, size_t nonzero, size_t size, struct position from,
                           struct log_rest *rest) {
    size_t offset = 0;

    while (offset < nonzero) {
        const uint8_t *hit =
            memmem(data + offset, nonzero - offset, record_magic, sizeof record_magic);
        struct position position = {.file = from.file};
        struct record record;

        if (!hit)
            return;
        offset = (size_t)(hit - data);
        /* The position of a record is that of the library's header before it. */
        position.offset = from.offset + (uint32_t)offset - LIBRARY_HEADER_SIZE;
        if (record_parse(hit, size - offset, position, &record) == 0 &&
            (!rest->found || record.durable > rest->record.durable)) {
            rest->found = true;
            rest->record = record;
            rest->record.content = NULL;
            rest->position = position;
        }
        offset++;
    }
}

/* The size without the zeros at the end: most of a file that was made ready. */
static size_t without_zeros(const uint8_t *data, size_t size) {
    while (size >= CHUNK_SIZE && all_zero(data + size - CHUNK_SIZE, CHUNK_SIZE))
        size -= CHUNK_SIZE;
    while (size > 0 && data[size - 1] == 0)
        size--;
    return size;
}

int log_file_search(const char *directory, struct position from, struct log_rest *ret) {
    _cleanup_close_ int fd = open_file(directory, from.file, O_RDONLY);
    _cleanup_free_ uint8_t *data = NULL;
    struct log_rest rest = {0};
    size_t size, nonzero;
    int r;

    if (fd < 0)
        return fd;
    r = read_rest(fd, from.offset, &data, &size);
    if (r < 0)
        return r;
    nonzero = without_zeros(data, size);
    search_records(data, nonzero, size, from, &rest);
    rest.nonzero = nonzero > 0;
    rest.nonzero_end = from.offset + (uint32_t)nonzero;
    *ret = rest;
    return 0;
}

int log_file_replace(const char *directory, struct position end) {
    _cleanup_close_ int fd = open_file(directory, end.file, O_RDONLY);
    _cleanup_free_ uint8_t *data = xmalloc(end.offset);
    _cleanup_free_ char *path = log_file_path(directory, end.file);
    ssize_t n = fd < 0 ? fd : store_read_at(fd, data, end.offset, 0);
    const struct bytes records = {data, end.offset};
    struct stat status;

    if (n < 0)
        return (int)n;
    if (fstat(fd, &status) < 0)
        return -errno;
    /* The kernel may have dropped pages whose write had failed since they were scanned. */
    if ((size_t)n != records.size || !log_check_records(end.file, records))
        return -EIO;
    return store_replace_data(directory, basename(path), DIRECTORY_LOG_COPY, records,
                              (size_t)status.st_size);
}

int log_file_discard_rest(const char *directory, struct position end) {
    _cleanup_free_ char *path = log_file_path(directory, end.file);
    _cleanup_close_ int fd = store_open(path, O_RDWR, 0); /* an overlay may have to copy it */
    const int mode = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE;
    struct stat status;

    if (fd < 0 || fstat(fd, &status) < 0)
        return store_space_error(-errno);
    /* The hole extends past the file's size, so that it includes a partial last block. */
    while (fallocate(fd, mode, end.offset, 2 * status.st_size) < 0)
        if (errno != EINTR && !store_finds_space(fd))
            return store_space_error(-errno);
    store_sync(fd);
    return store_sync_directory(directory); /* the last start may have ended before this step */
}

int log_file_clear_lone_header(const char *directory, uint32_t file, uint32_t size) {
    _cleanup_close_ int fd = open_file(directory, file, O_RDONLY);
    struct file_header header = {0};
    ssize_t n = fd < 0 ? fd : store_read_at(fd, &header, sizeof header, 0);
    struct log_rest rest = {0};
    int r;

    if (n < 0)
        return (int)n;
    if (all_zero((const uint8_t *)&header, sizeof header))
        return 0;
    r = log_file_search(directory, (struct position){file, sizeof header}, &rest);
    return r < 0 || rest.nonzero ? r : log_file_prepare(directory, file, size);
}

int log_floor_read(const char *directory, struct log_floor *ret) {
    _cleanup_free_ char *text = NULL;
    struct log_floor floor;
    uint64_t first, file, synced;
    int r = store_read_file(directory, floor_name, &text);

    if (r < 0)
        return r;
    if (store_text_get_number(text, "member", &floor.member_id) < 0 ||
        store_text_get_number(text, "first", &first) < 0 ||
        store_text_get_number(text, "file", &file) < 0 ||
        store_text_get_number(text, "sequence", &floor.sequence) < 0)
        return -EBADMSG;
    if (file > FILE_NUMBER_MAX || first == 0 || first > (file ? file : 1))
        return -EBADMSG;
    floor.first = (uint32_t)first;
    floor.file = (uint32_t)file;
    floor.has_synced = store_text_get_number(text, "synced", &synced) == 0 && synced != 0;
    *ret = floor;
    return 0;
}

int log_floor_write(const char *directory, const struct log_floor *floor) {
    _cleanup_free_ char *text =
        xasprintf("member=%" PRIu64 "\nfirst=%" PRIu32 "\nfile=%" PRIu32 "\nsequence=%" PRIu64
                  "\nsynced=%d\n",
                  floor->member_id, floor->first, floor->file, floor->sequence, floor->has_synced);

    return store_replace_file(directory, floor_name, text);
}

struct measure {
    uint64_t bytes, files;
};

static int measure_file(void *data, int directory, const char *name, uint32_t file) {
    struct measure *measure = data;
    struct stat st;

    (void)file;
    if (fstatat(directory, name, &st, 0) < 0)
        return errno == ENOENT ? 0 : -errno;
    measure->bytes += (uint64_t)st.st_blocks * 512;
    measure->files++;
    return 0;
}

int log_files_measure(const char *directory, uint64_t *ret_bytes, uint64_t *ret_files) {
    struct measure measure = {0};
    int r = walk(directory, measure_file, &measure);

    if (r < 0)
        return r;
    *ret_bytes = measure.bytes;
    *ret_files = measure.files;
    return 0;
}
