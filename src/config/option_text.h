/* Parses the text after KEY=. */
#pragma once

/*
 * Extracts the value from `text` by stripping blanks, quotes and a trailing comment (a blank, then
 * ; or #). Returns NULL on success, or else an error text that can end a sentence.
 *
 * A path may really contain characters that look like a comment or a typo. Such a suspicious path
 * is refused only if it does not exist. *ret_doubt is set to the reason for the suspicion, or to
 * NULL.
 */
const char *option_text_read(char *text, bool is_path, char **ret_value, const char **ret_doubt);
