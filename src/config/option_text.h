/* Parses the text after KEY=. */
#pragma once

#include <stdbool.h>

/*
 * Strips blanks, quotes and a comment (a blank, then ; or #) from the value. Returns NULL, or the
 * error as the end of a sentence. A path may contain such characters: a suspicious one is refused
 * unless it exists. *ret_doubt is the reason for the suspicion, or NULL.
 */
const char *option_text_read(char *text, bool is_path, char **ret_value, const char **ret_doubt);
