#include "raftkvctl/edit/json_syntax.h"

#include "base/utf8.h"

#define DIGITS "0123456789"

/* The functions take what they recognize from the start of `rest`, and return whether it is there.
 */

static void advance(struct bytes *rest, size_t size) {
    *rest = (struct bytes){rest->data + size, rest->size - size};
}

static bool take_one_of(struct bytes *rest, const char *characters) {
    if (rest->size == 0 || !*rest->data || !strchr(characters, *rest->data))
        return false;
    advance(rest, 1);
    return true;
}

static bool take_all_of(struct bytes *rest, const char *characters) {
    const size_t size = rest->size;

    while (take_one_of(rest, characters))
        continue;
    return rest->size < size;
}

static bool take(struct bytes *rest, const char *word) {
    if (rest->size < strlen(word) || memcmp(rest->data, word, strlen(word)) != 0)
        return false;
    advance(rest, strlen(word));
    return true;
}

static void skip_space(struct bytes *rest) {
    take_all_of(rest, " \t\r\n");
}

static bool take_escape(struct bytes *rest) {
    if (!take(rest, "u"))
        return take_one_of(rest, "\"\\/bfnrt");
    for (int i = 0; i < 4; i++)
        if (!take_one_of(rest, DIGITS "abcdefABCDEF"))
            return false;
    return true;
}

static bool take_string(struct bytes *rest) {
    if (!take(rest, "\""))
        return false;
    while (!take(rest, "\"")) {
        uint32_t character;
        const size_t length = rest->size > 0 ? utf8_decode(rest->data, rest->size, &character) : 0;

        if (length == 0 || character < ' ')
            return false;
        advance(rest, length);
        if (character == '\\' && !take_escape(rest))
            return false;
    }
    return true;
}

static bool take_number(struct bytes *rest) {
    take(rest, "-");
    if (!take(rest, "0") && !take_all_of(rest, DIGITS))
        return false;
    if (take(rest, ".") && !take_all_of(rest, DIGITS))
        return false;
    if (!take_one_of(rest, "eE"))
        return true;
    take_one_of(rest, "+-");
    return take_all_of(rest, DIGITS);
}

static bool take_scalar(struct bytes *rest) {
    if (rest->size > 0 && *rest->data == '"')
        return take_string(rest);
    return take(rest, "true") || take(rest, "false") || take(rest, "null") || take_number(rest);
}

static bool take_name(struct bytes *rest) {
    if (!take_string(rest))
        return false;
    skip_space(rest);
    return take(rest, ":");
}

static const char *closing_bracket(const struct buffer *open) {
    return open->data[open->size - 1] == '{' ? "}" : "]";
}

/* Does not recurse, so any depth of nesting is safe. */
static bool take_document(struct bytes *rest) {
    _cleanup_(buffer_deinit) struct buffer open = BUFFER_NULL; /* the unclosed brackets */

    for (;;) {
        skip_space(rest);
        if (open.size > 0 && open.data[open.size - 1] == '{' && !take_name(rest))
            return false;
        skip_space(rest);
        if (take_one_of(rest, "{[")) {
            buffer_append(&open, rest->data - 1, 1);
            skip_space(rest);
            if (!take(rest, closing_bracket(&open)))
                continue;
            open.size--;
        } else if (!take_scalar(rest)) {
            return false;
        }
        for (skip_space(rest); open.size > 0 && take(rest, closing_bracket(&open)); open.size--)
            skip_space(rest);
        if (open.size == 0)
            return rest->size == 0;
        if (!take(rest, ","))
            return false;
    }
}

size_t json_syntax_find_error(struct bytes text) {
    struct bytes rest = text;
    size_t line = 1;

    take(&rest, UTF8_BOM);
    if (take_document(&rest))
        return 0;
    for (size_t i = 0; i < text.size - rest.size; i++)
        line += text.data[i] == '\n';
    return line;
}
