/* Parses the text after KEY=. */
#pragma once

#include <stdbool.h>

/*
 * Strips blanks, quotes and a comment (a blank, then ; or #) from the value. Returns NULL, or the
 * error as the end of a sentence. A path may really contain such characters. So a path that seems
 * to include unintended text is refused only if it does not exist. *ret_doubt says why the path
 * seems so, or is NULL.
 */
const char *option_text_read(char *text, bool is_path, char **ret_value, const char **ret_doubt);
