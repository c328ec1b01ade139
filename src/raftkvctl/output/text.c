#include "raftkvctl/output/text.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/base64.h"
#include "base/escape.h"
#include "base/memory.h"
#include "base/utf8.h"
#include "raftkvctl/output/cluster_name.h"

bool text_is_printable(const uint8_t *data, size_t size, bool lines) {
    for (size_t i = 0; i < size;) {
        uint32_t character;
        size_t length = utf8_decode(data + i, size - i, &character);
        bool allowed = lines && length == 1 && (data[i] == '\n' || data[i] == '\t');

        if (length == 0 || (escape_is_control(character) && !allowed))
            return false;
        i += length;
    }
    return true;
}

char *text_cell(const char *text) {
    return *text ? text_escape((const uint8_t *)text, strlen(text)) : xstrdup("-");
}

char *text_base64(const uint8_t *data, size_t size) {
    char *text = xcalloc(base64_encoded_size(size) + 1, 1);

    base64_encode((struct bytes){data, size}, text);
    return text;
}

size_t text_width(const char *text) {
    size_t width = 0;

    for (; *text; text++)
        width += ((uint8_t)*text & 0xc0) != 0x80;
    return width;
}

size_t text_prefix_size(const char *text, size_t width) {
    size_t size = 0;

    for (; text[size]; size++)
        if (((uint8_t)text[size] & 0xc0) != 0x80 && width-- == 0)
            break;
    return size;
}

void text_print_wrapped(FILE *file, size_t width, const char *format, ...) {
    _cleanup_free_ char *text = NULL;
    size_t indent, column;
    va_list arguments;
    char *rest, *word;

    va_start(arguments, format);
    check(vasprintf(&text, format, arguments) >= 0);
    va_end(arguments);
    cluster_name_add_to_commands(&text);
    indent = strspn(text, " ");
    rest = text + indent;
    (void)strsep(&rest, " ");
    fputs(text, file);
    column = text_width(text);
    while ((word = strsep(&rest, " "))) {
        if (width > 0 && column + 1 + text_width(word) > width) {
            column = indent + 1;
            fprintf(file, "\n%*s", (int)column, "");
        }
        fprintf(file, " %s", word);
        column += 1 + text_width(word);
    }
    fputc('\n', file);
}
