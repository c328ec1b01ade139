#include "raftkvctl/edit/draft.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <ftw.h>
#include <stdio.h>
#include <sys/param.h>

#include "base/environment.h"
#include "base/escape.h"
#include "base/file.h"
#include "base/limits.h"
#include "base/temporary.h"
#include "base/utf8.h"
#include "raftkvctl/output/notice.h"

enum {
    NAME_SIZE_MAX = 100,
    /* A merge holds two values and its markers, and an escape takes four bytes. */
    FILE_SIZE_MAX = 3 * 4 * VALUE_SIZE_MAX,
    OPEN_DIRECTORIES_MAX = 8,
};

/* The name is never hidden, because editors take some hidden files for their own settings. */
static char *name_for(struct bytes key) {
    size_t start = key.size;
    char *name;

    while (start > 0 && key.data[start - 1] != '/' && key.size - start < NAME_SIZE_MAX)
        start--;
    if (start == key.size)
        return xstrdup("value");
    name = xcalloc(key.size - start + 1, 1);
    for (size_t i = 0; start + i < key.size; i++) {
        const uint8_t byte = key.data[start + i];

        name[i] = (char)(isalnum(byte) || (i > 0 && (byte == '.' || byte == '-')) ? byte : '_');
    }
    return name;
}

int draft_open(struct draft *draft, struct bytes key, struct failure *failure) {
    _cleanup_free_ char *parent = absolute_path(temporary_directory());
    _cleanup_free_ char *directory = xasprintf("%s/raftkv-edit.XXXXXX", parent);
    _cleanup_free_ char *name = name_for(key);

    if (!mkdtemp(directory)) {
        const int error = errno;

        failure_set(failure, ERROR_INTERNAL,
                    "Cannot create a directory in %s: %s. Set TMPDIR to use another one.", parent,
                    strerror(error));
        return -error;
    }
    draft->path = xasprintf("%s/%s", directory, name);
    draft->directory = TAKE(directory);
    return 0;
}

int draft_save(const struct draft *draft, const char *suffix, struct bytes value,
               struct failure *failure) {
    _cleanup_free_ char *path = xasprintf("%s%s", draft->path, suffix);
    const int r = file_save(path, value, &(struct file_options){.mode = 0600});

    if (r < 0)
        failure_set(failure, ERROR_INTERNAL, "Cannot write %s: %s.", path, strerror(-r));
    return r;
}

static bool ends_with(struct bytes text, const char *end) {
    return text.size >= strlen(end) &&
           (!*end || memcmp(text.data + text.size - strlen(end), end, strlen(end)) == 0);
}

static void escape_lines(struct bytes value, struct buffer *ret) {
    for (size_t at = 0; at < value.size;) {
        const uint8_t *newline = memchr(value.data + at, '\n', value.size - at);
        const size_t size = newline ? (size_t)(newline - value.data) - at : value.size - at;
        _cleanup_free_ char *line = text_escape(value.data + at, size);

        buffer_append_text(ret, line);
        buffer_append_text(ret, newline ? "\n" : "");
        at += size + 1;
    }
}

/* An editor ends the last line as the others end. A final CR is the value's own. */
static const char *newline_after(struct bytes text) {
    if (ends_with(text, "\n"))
        return "";
    return text.size > 0 && !ends_with(text, "\r") && memmem(text.data, text.size, "\r\n", 2)
               ? "\r\n"
               : "\n";
}

int draft_write(struct draft *draft, struct bytes value, struct failure *failure) {
    _cleanup_(buffer_deinit) struct buffer escaped = BUFFER_NULL;
    const bool is_escaped = !utf8_is_text(value.data, value.size);
    int r;

    if (is_escaped) {
        escape_lines(value, &escaped);
        value = buffer_bytes(&escaped);
    }
    r = draft_save(draft, "", value, failure);
    if (r < 0)
        return r;
    draft->is_escaped = is_escaped;
    draft->added_newline = newline_after(value);
    return 0;
}

/* `text` follows a backslash, and ends with a NUL. Returns the length of the escape, or 0. */
static size_t read_escape(const uint8_t *text, uint8_t *ret) {
    static const char letters[] = "\\nrt", meanings[] = "\\\n\r\t";
    const char *letter = *text ? strchr(letters, *text) : NULL;

    if (letter) {
        *ret = (uint8_t)meanings[letter - letters];
        return 1;
    }
    if (text[0] != 'x' || !isxdigit(text[1]) || !isxdigit(text[2]))
        return 0;
    *ret = (uint8_t)strtoul((const char[]){(char)text[1], (char)text[2], 0}, NULL, 16);
    return 3;
}

static int unescape(struct buffer *text, struct failure *failure) {
    size_t size = 0, line = 1;

    for (size_t i = 0; i < text->size; i++) {
        uint8_t byte = text->data[i];

        line += byte == '\n';
        if (byte == '\\') {
            const size_t length = read_escape(text->data + i + 1, &byte);

            if (length == 0) {
                failure_set(failure, ERROR_INVALID_ARGUMENT,
                            "Line %zu has an invalid escape. Use \\\\, \\n, \\r, \\t, or \\x and "
                            "two hexadecimal digits.",
                            line);
                return -EINVAL;
            }
            i += length;
        }
        text->data[size++] = byte;
    }
    text->size = size;
    return 0;
}

int draft_read(const struct draft *draft, struct buffer *ret, struct failure *failure) {
    int r;

    ret->size = 0;
    r = file_load(draft->path, O_NONBLOCK, FILE_SIZE_MAX, ret);
    if (r == -EFBIG)
        failure_set(failure, ERROR_TOO_LARGE, "The text is too large; a value can have %d bytes.",
                    VALUE_SIZE_MAX);
    else if (r < 0)
        failure_set(failure, ERROR_INVALID_ARGUMENT, "Cannot read %s: %s.", draft->path,
                    strerror(-r));
    if (r < 0)
        return r;
    if (ends_with(buffer_bytes(ret), draft->added_newline))
        ret->size -= strlen(draft->added_newline);
    else if (*draft->added_newline && ends_with(buffer_bytes(ret), "\n"))
        ret->size--;
    return draft->is_escaped ? unescape(ret, failure) : 0;
}

bool draft_has_other_files(const struct draft *draft) {
    DIR *directory = opendir(draft->directory);
    const char *own = strrchr(draft->path, '/') + 1;
    const struct dirent *entry;
    bool found = false;

    if (!directory)
        return false;
    while (!found && (entry = readdir(directory)))
        found = strcmp(entry->d_name, own) != 0 && strcmp(entry->d_name, ".") != 0 &&
                strcmp(entry->d_name, "..") != 0;
    closedir(directory);
    return found;
}

static int remove_entry(const char *path, const struct stat *, int, struct FTW *) {
    return remove(path);
}

void draft_remove(const struct draft *draft) {
    const int flags = FTW_DEPTH | FTW_PHYS | FTW_MOUNT;

    if (nftw(draft->directory, remove_entry, OPEN_DIRECTORIES_MAX, flags) < 0 && errno != ENOENT)
        warning("Cannot remove %s: %s.", draft->directory, strerror(errno));
}

void draft_deinit(struct draft *draft) {
    free(draft->directory);
    free(draft->path);
}
