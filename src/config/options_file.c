#include "config/options_file.h"

#include <ctype.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <syslog.h>

#include "base/memory.h"

enum {
    LINE_SIZE_MAX = 8192, /* with newline and NUL; more than a path or an address needs */
    FILE_SIZE_MAX = 1024 * 1024,
};

struct reader {
    FILE *stream;
    const char *file;
    const struct options_file_handler *handler;
    unsigned line;
    size_t size; /* bytes read so far */
    char text[LINE_SIZE_MAX];
    char section[LINE_SIZE_MAX]; /* "" before the first one */
};

static void close_stream(FILE **stream) {
    if (*stream)
        fclose(*stream);
}

static void report(struct reader *reader, unsigned line, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

static void report(struct reader *reader, unsigned line, const char *format, ...) {
    char message[256];
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(message, sizeof message, format, arguments);
    va_end(arguments);
    reader->handler->report(reader->handler->report_data, LOG_ERR, reader->file, line, message);
}

/* Whether the byte ends a line: "\n", "\r\n", or "\r" alone. */
static bool ends_line(struct reader *reader, int c) {
    int next;

    if (c != '\r')
        return c == '\n';
    next = getc(reader->stream);
    if (next == '\n')
        reader->size++;
    else if (next != EOF)
        ungetc(next, reader->stream);
    return true;
}

/* Reads up to the end of the line, keeping what fits. Returns the bytes of the line without its
 * end; -1 at the end of the file. */
static ssize_t read_line(struct reader *reader) {
    size_t length = 0, kept = 0;
    bool ended = false;
    int c;

    while (!ended && reader->size <= FILE_SIZE_MAX && (c = getc(reader->stream)) != EOF) {
        reader->size++;
        ended = ends_line(reader, c);
        if (ended)
            break;
        length++;
        if (kept + 1 < sizeof reader->text)
            reader->text[kept++] = (char)c;
    }
    reader->text[kept] = 0;
    return length || ended ? (ssize_t)length : -1;
}

/* A letter of ASCII and a NUL, in one order or the other, or the mark that says which. */
static bool is_utf16(const char *text, size_t length) {
    return length >= 2 && (memcmp(text, "\xFF\xFE", 2) == 0 || memcmp(text, "\xFE\xFF", 2) == 0 ||
                           !text[0] != !text[1]);
}

static void take_section(struct reader *reader, char *text) {
    char *end = strchr(text, ']'), *rest;

    if (!end) {
        report(reader, reader->line, "the section header has no closing bracket");
        return;
    }
    rest = end + 1 + strspn(end + 1, " \t");
    if (*rest && !strchr(";#", *rest)) {
        report(reader, reader->line, "there is text after the section header");
        return;
    }
    *end = 0;
    strcpy(reader->section, text + 1);
    reader->handler->section(reader->handler->data, reader->file, reader->line, reader->section);
}

static void take_key(struct reader *reader, char *text) {
    const struct options_file_handler *handler = reader->handler;
    char *delimiter = text + strcspn(text, "=:"), *end = delimiter;
    bool is_equals = *delimiter == '=';

    while (end > text && isspace((unsigned char)end[-1]))
        end--;
    if (!*delimiter || end == text || strcspn(text, " \t\"'") < (size_t)(end - text)) {
        report(reader, reader->line, OPTIONS_FILE_NO_LINE);
        return;
    }
    *end = 0;
    handler->key(handler->data, reader->file, reader->line, reader->section, text, delimiter + 1,
                 is_equals);
}

/* Returns false when there is no use in reading on. */
static bool take_line(struct reader *reader, size_t length) {
    static const char byte_order_mark[] = "\xEF\xBB\xBF";
    char *text = reader->text;

    if (reader->size > FILE_SIZE_MAX) {
        report(reader, reader->line, "the file is larger than the limit of %d bytes",
               FILE_SIZE_MAX);
        return false;
    }
    if (reader->line == 1 && is_utf16(text, length)) {
        report(reader, 0, "the file is written in UTF-16; save it as UTF-8");
        return false;
    }
    if (length + 2 > sizeof reader->text) {
        report(reader, reader->line, "the line is longer than the limit of %zu bytes",
               sizeof reader->text - 2);
        return true;
    }
    if (strlen(text) < length) {
        report(reader, reader->line, "the line contains a NUL byte");
        return true;
    }
    if (reader->line == 1 && strncmp(text, byte_order_mark, 3) == 0)
        text += 3;
    while (isspace((unsigned char)*text))
        text++;
    if (*text == '[')
        take_section(reader, text);
    else if (*text && *text != '#' && *text != ';')
        take_key(reader, text);
    return true;
}

void options_file_read(const char *file, const struct options_file_handler *handler) {
    _cleanup_(close_stream) FILE *stream = fopen(file, "re");
    _cleanup_free_ struct reader *reader = xcalloc(1, sizeof *reader);
    ssize_t length;

    *reader = (struct reader){.stream = stream, .file = file, .handler = handler};
    if (!stream && errno == ENOENT) {
        report(reader, 0, "no such file; create it (an empty file selects the defaults)");
        return;
    }
    if (!stream) {
        report(reader, 0, "cannot open the file: %s", strerror(errno));
        return;
    }
    errno = 0;
    while ((length = read_line(reader)) >= 0) {
        reader->line++;
        if (!take_line(reader, (size_t)length))
            return;
    }
    if (ferror(stream))
        report(reader, 0, "cannot read the file: %s", strerror(errno ? errno : EIO));
}
