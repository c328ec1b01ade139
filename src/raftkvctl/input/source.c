#include "raftkvctl/input/source.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

#include "base/utf8.h"

enum { CHUNK_SIZE = 64 * 1024 };

void source_init(struct source *source, int fd, FILE *warnings) {
    *source = (struct source){.fd = fd, .warnings = warnings, .place = {.line = 1, .column = 1}};
}

void source_deinit(struct source *source) {
    buffer_deinit(&source->buffer);
}

int source_peek(struct source *source) {
    while (source->at == source->buffer.size && !source->ended) {
        ssize_t n;

        if (source->limit > 0 && source->offset > source->limit) {
            source->error = EFBIG;
            return SOURCE_BROKEN;
        }
        source->at = source->buffer.size = 0;
        n = read(source->fd, buffer_reserve(&source->buffer, CHUNK_SIZE), CHUNK_SIZE);
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0) {
            source->error = errno;
            return SOURCE_BROKEN;
        }
        source->ended = n == 0;
        source->buffer.size = (size_t)n;
    }
    return source->at < source->buffer.size ? source->buffer.data[source->at] : SOURCE_END;
}

void source_skip(struct source *source, size_t size) {
    source->offset += size;
    for (; size > 0; size--) {
        uint8_t byte = source->buffer.data[source->at++];

        if (byte == '\n')
            source->place = (struct place){.line = source->place.line + 1, .column = 1};
        else if ((byte & 0xc0) != 0x80) /* the first byte of a character in UTF-8 */
            source->place.column++;
    }
}

int source_skip_blanks(struct source *source, bool lines) {
    for (;;) {
        int byte = source_peek(source);

        if (byte != ' ' && byte != '\t' && byte != '\r' && !(lines && byte == '\n'))
            return byte;
        source_skip(source, 1);
    }
}

int source_begin(struct source *source, struct failure *failure) {
    int byte = source_peek(source);

    if (byte >= 0 &&
        utf16_is_likely(source->buffer.data + source->at, source->buffer.size - source->at))
        return fail_at(failure, source->place, "The input is UTF-16; save it as UTF-8.");
    if (byte != (uint8_t)UTF8_BOM[0])
        return 0;
    for (const char *mark = UTF8_BOM; *mark; mark++) {
        if (source_peek(source) != (uint8_t)*mark)
            return fail_at(failure, source->place, "The input is not UTF-8.");
        source_skip(source, 1);
    }
    source->place.column = 1;
    return 0;
}

int fail_at(struct failure *failure, struct place place, const char *format, ...) {
    char reason[sizeof failure->message];
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(reason, sizeof reason, format, arguments);
    va_end(arguments);
    return failure_set(failure, ERROR_INVALID_ARGUMENT, "Line %" PRIu64 ", column %" PRIu64 ": %s",
                       place.line, place.column, reason);
}

void source_warn(const struct source *source, struct place place, const char *message) {
    if (source->warnings)
        fprintf(source->warnings, "raftkvctl: warning: Line %" PRIu64 ", column %" PRIu64 ": %s\n",
                place.line, place.column, message);
}
