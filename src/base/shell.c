#include "base/shell.h"

#include <stdio.h>
#include <string.h>

#include "base/escape.h"

#define PLAIN "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-+=.,:/@%"

static void append_quoted(struct buffer *word, const char *text) {
    buffer_append_text(word, "'");
    for (; *text; text++)
        if (*text == '\'')
            buffer_append_text(word, "'\\''");
        else
            buffer_append(word, text, 1);
    buffer_append_text(word, "'");
}

/* POSIX shells lack $'...', so printf makes the characters. */
static void append_printed(struct buffer *word, const char *text) {
    size_t length = strlen(text);

    while (length > 0 && text[length - 1] == '\n')
        length--;
    buffer_append_text(word, "\"$(printf '");
    for (size_t i = 0; i < length; i++) {
        char octal[8];

        snprintf(octal, sizeof octal, "\\%03o", (uint8_t)text[i]);
        if (strchr(PLAIN " ", text[i]) && text[i] != '%' && (text[i] != '-' || i > 0))
            buffer_append(word, &text[i], 1);
        else
            buffer_append_text(word, octal);
    }
    buffer_append_text(word, "')\"");
    if (text[length]) /* a substitution drops final newlines */
        append_quoted(word, text + length);
}

char *shell_word(const char *text) {
    struct buffer word = BUFFER_NULL;

    if (*text && !text[strspn(text, PLAIN)])
        return xstrdup(text);
    if (escape_is_needed(text))
        append_printed(&word, text);
    else
        append_quoted(&word, text);
    return buffer_finish_text(&word);
}

char *shell_word_of_bytes(struct bytes data) {
    _cleanup_free_ char *text =
        xasprintf("%.*s", (int)data.size, data.size > 0 ? (const char *)data.data : "");

    return shell_word(text);
}

void shell_append(struct buffer *words, const char *option, const char *value) {
    _cleanup_free_ char *quoted = shell_word(value);

    if (words->size > 0)
        buffer_append_text(words, " ");
    buffer_append_text(words, option);
    buffer_append_text(words, quoted);
}
