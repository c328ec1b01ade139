/* The text of configuration files: lines, sections and keys, without knowing what they mean. */
#pragma once

#include <stdbool.h>

/* Reports an error (LOG_ERR) or a warning (LOG_WARNING) in a file. Line 0 is the whole file. */
typedef void (*option_report)(void *data, int priority, const char *file, unsigned line,
                              const char *message);

#define OPTIONS_FILE_NO_LINE "the line is neither KEY=VALUE, nor [SECTION], nor a comment"

struct options_file_handler {
    void *data;
    /* A section begins. */
    void (*section)(void *data, const char *file, unsigned line, const char *section);
    /* A line KEY=VALUE, or KEY:VALUE when is_equals is false. section is "" before the first one;
     * value is all that follows, for option_text_read(), and may be changed. */
    void (*key)(void *data, const char *file, unsigned line, const char *section, const char *key,
                char *value, bool is_equals);
    option_report report;
    void *report_data;
};

/* Reads one file. Lines that are no lines of an INI file, and a file that can't be read, are
 * reported as errors. */
void options_file_read(const char *file, const struct options_file_handler *handler);
