/* Parses the text after KEY=, and suggests corrections for unknown names. */
#pragma once

#include "daemon/config/options.h"

/*
 * Strips blanks, quotes and a comment (a blank, then ; or #) from the value. Returns NULL, or the
 * error as the end of a sentence. A path may contain such characters: a suspicious one is refused
 * unless it exists. *ret_doubt is the reason for the suspicion, or NULL.
 */
const char *option_text_read(char *text, bool is_path, char **ret_value, const char **ret_doubt);

/* The key that is most similar to `name`, preferably in this section; NULL if none is similar. */
const struct option_key *option_meant(const char *section, const char *name);
/* A section with a similar name, or NULL. */
const char *option_section_meant(const char *section);
