/* What a person has written behind KEY=, and what was meant by a name that is not known. */
#pragma once

#include "daemon/config/options.h"

/*
 * Takes quotes around the value, blanks and a comment (from a blank and ; or # on) off the text.
 * Returns NULL, or what is wrong, as the end of a sentence. A path may hold all of that: one that
 * looks as if it had a comment is refused, unless there is such a directory. Then *ret_doubt says
 * what it looks like; otherwise it is NULL.
 */
const char *option_text_read(char *text, bool is_path, char **ret_value, const char **ret_doubt);

/* The key that was meant by a name in a section, also when it is of another section; NULL. */
const struct option_key *option_meant(const char *section, const char *name);
/* The section that was meant; NULL. */
const char *option_section_meant(const char *section);
