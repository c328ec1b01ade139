#include "raftkvctl/output/safe_stream.h"

#include "base/check.h"
#include "base/escape.h"
#include "base/memory.h"
#include "base/utf8.h"

struct safe_stream {
    FILE *target;
    struct buffer pending; /* stdio may split a character between two writes */
};

static bool may_be_incomplete(const uint8_t *data, size_t size) {
    return size < 4 && data[size - 1] >= 0x80;
}

static ssize_t stream_write(void *cookie, const char *data, size_t size) {
    struct safe_stream *stream = cookie;
    _cleanup_(buffer_deinit) struct buffer safe = BUFFER_NULL;
    size_t at = 0;

    buffer_append(&stream->pending, data, size);
    while (at < stream->pending.size) {
        const uint8_t *next = stream->pending.data + at;
        uint32_t character;
        size_t left = stream->pending.size - at, length = utf8_decode(next, left, &character);
        char escaped[sizeof "\\xNN"];

        if (length == 0 && may_be_incomplete(next, left))
            break;
        if (length > 0 && (character == '\n' || !escape_is_control(character))) {
            buffer_append(&safe, next, length);
            at += length;
        } else {
            snprintf(escaped, sizeof escaped, "\\x%02x", *next);
            buffer_append(&safe, escaped, sizeof escaped - 1);
            at++;
        }
    }
    buffer_consume(&stream->pending, at);
    if (safe.size > 0 && fwrite(safe.data, 1, safe.size, stream->target) < safe.size)
        return 0;
    return (ssize_t)size;
}

static int stream_close(void *cookie) {
    struct safe_stream *stream = cookie;

    buffer_deinit(&stream->pending);
    free(stream);
    return 0;
}

FILE *safe_stream_open(FILE *target) {
    struct safe_stream *stream = xcalloc(1, sizeof *stream);
    FILE *file = fopencookie(stream, "w",
                             (cookie_io_functions_t){.write = stream_write, .close = stream_close});

    check(file);
    stream->target = target;
    setvbuf(file, NULL, _IONBF, 0);
    return file;
}
