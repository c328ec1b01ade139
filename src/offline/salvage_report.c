/* The lines in which a salvage reports what it has read and what it lacks. */
#include "offline/salvage.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/check.h"

__attribute__((format(printf, 3, 0))) static void say(const struct salvage_report *report,
                                                      const char *prefix, const char *format,
                                                      va_list arguments) {
    _cleanup_free_ char *text = NULL, *line = NULL;

    check(vasprintf(&text, format, arguments) >= 0);
    line = xasprintf("%s%s", prefix, text);
    report->options->say(report->options->data, false, line);
}

void salvage_note(const struct salvage_report *report, const char *format, ...) {
    va_list arguments;

    va_start(arguments, format);
    say(report, "", format, arguments);
    va_end(arguments);
}

void salvage_missing(struct salvage_report *report, const char *format, ...) {
    va_list arguments;

    report->has_loss = true;
    va_start(arguments, format);
    say(report, "Missing ", format, arguments);
    va_end(arguments);
}

char *salvage_quote(struct bytes key) {
    char *text = xmalloc(4 * key.size + 3), *at = text;

    *at++ = '"';
    for (size_t i = 0; i < key.size; i++) {
        uint8_t byte = key.data[i];

        if (byte >= ' ' && byte <= '~' && byte != '"' && byte != '\\')
            *at++ = (char)byte;
        else
            at += snprintf(at, 5, "\\x%02x", byte);
    }
    memcpy(at, "\"", 2);
    return text;
}

static char *describe_bound(const struct gap_bound *bound, const char *none, const char *included,
                            const char *excluded) {
    _cleanup_free_ char *key = salvage_quote(buffer_bytes(&bound->key));

    if (bound->key.size == 0)
        return xstrdup(none);
    return xasprintf("%s %s", bound->included ? included : excluded, key);
}

void salvage_missing_range(struct salvage_report *report, const struct gap *gap) {
    _cleanup_free_ char *low = describe_bound(&gap->low, "from the first", "from", "after");
    _cleanup_free_ char *high = describe_bound(&gap->high, "to the last", "through", "before");

    salvage_missing(report, "keys: some or all %s %s, because of %s.", low, high, gap->file);
}
