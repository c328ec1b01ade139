#include "raftkvctl/output/spooled_stream.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/file.h"
#include "base/temporary.h"

enum { PATIENCE_MS = 1000, CHUNK_SIZE = 64 * 1024 };

struct spooled_stream {
    int target;
    int spool;         /* -1: there is none */
    off_t spooled;     /* bytes */
    int64_t patience;  /* the milliseconds that are left */
    bool cannot_spool; /* so the writer has to wait after all */
};

/* Writes as much as the reader takes within the patience. Returns 0 or a negative errno. */
static int write_promptly(struct spooled_stream *stream, struct bytes *rest) {
    while (rest->size > 0 && stream->patience > 0) {
        /* A writable pipe takes PIPE_BUF bytes without blocking. */
        const struct bytes piece = {rest->data, MIN(rest->size, PIPE_BUF)};
        uint64_t start = clock_ms(CLOCK_MONOTONIC);
        int ready = poll(&(struct pollfd){stream->target, POLLOUT, 0}, 1, (int)stream->patience);
        int r = ready > 0 ? fd_write(stream->target, piece) : 0;

        if (r < 0)
            return r;
        if (ready > 0)
            *rest = (struct bytes){rest->data + piece.size, rest->size - piece.size};
        stream->patience -= (int64_t)(clock_ms(CLOCK_MONOTONIC) - start);
    }
    return 0;
}

static bool spool(struct spooled_stream *stream, struct bytes data) {
    struct failure ignored;

    if (stream->spool < 0)
        stream->spool = temporary_open(temporary_directory(), &ignored);
    if (stream->spool < 0 || fd_write(stream->spool, data) < 0)
        return false;
    stream->spooled += (off_t)data.size;
    return true;
}

static int deliver(struct spooled_stream *stream) {
    uint8_t chunk[CHUNK_SIZE];
    int r = 0;

    for (off_t at = 0; r == 0 && at < stream->spooled;) {
        ssize_t size =
            pread(stream->spool, chunk, MIN(sizeof chunk, (size_t)(stream->spooled - at)), at);

        r = size > 0 ? fd_write(stream->target, (struct bytes){chunk, (size_t)size}) : -EIO;
        at += size;
    }
    if (stream->spool >= 0)
        close(stream->spool);
    stream->spool = -1;
    stream->spooled = 0;
    return r;
}

static bool has_reader(const struct spooled_stream *stream) {
    return poll(&(struct pollfd){stream->target, 0, 0}, 1, 0) <= 0;
}

static ssize_t on_write(void *data, const char *text, size_t size) {
    struct spooled_stream *stream = data;
    struct bytes rest = {(const uint8_t *)text, size};
    int r = write_promptly(stream, &rest);

    /* Without a reader, the write fails at once, and so spares the writer the rest of its work. */
    if (r == 0 && rest.size > 0 &&
        (stream->cannot_spool || !has_reader(stream) || !spool(stream, rest))) {
        stream->cannot_spool = true;
        r = deliver(stream) ?: fd_write(stream->target, rest);
    }
    errno = -r;
    return r == 0 ? (ssize_t)size : 0;
}

static int on_close(void *data) {
    int r = deliver(data);

    free(data);
    errno = -r;
    return r == 0 ? 0 : EOF;
}

FILE *spooled_stream_open(FILE *target) {
    struct spooled_stream *stream;
    struct stat status;
    FILE *file;

    if (fstat(fileno(target), &status) < 0 ||
        !(S_ISFIFO(status.st_mode) || S_ISSOCK(status.st_mode)))
        return target;
    fflush(target);
    stream = xmalloc(sizeof *stream);
    *stream =
        (struct spooled_stream){.target = fileno(target), .spool = -1, .patience = PATIENCE_MS};
    file = fopencookie(stream, "w", (cookie_io_functions_t){.write = on_write, .close = on_close});
    check(file);
    return file;
}
