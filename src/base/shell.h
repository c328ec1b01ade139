/* shell: quotes text for commands that are printed to be pasted. The result means the same in bash
 * and in a POSIX shell, and has no character on which a terminal acts. */
#pragma once

#include "base/memory.h"

/* Both return one word, in a malloc'd string. No argument can hold a NUL, so the word ends there.
 */
char *shell_word(const char *text);
char *shell_word_of_bytes(struct bytes data);
/* Appends a blank unless `words` is empty, then `option` as it is, and `value` quoted. */
void shell_append(struct buffer *words, const char *option, const char *value);
