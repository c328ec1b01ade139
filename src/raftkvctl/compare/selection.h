/* The keys that a command line selects: KEY, or --prefix narrowed by --match and --exclude. */
#pragma once

#include "base/memory.h"
#include "raftkvctl/core/options.h"

/* Returns a sentence about what is wrong with the selection, or NULL. */
const char *selection_check(const struct arguments *arguments);
/* Returns the argument KEY, or NULL if the command line selects a range. */
const char *selection_key(const struct arguments *arguments);
/* Returns the prefix that all selected keys start with. It may be empty. */
struct bytes selection_prefix(const struct arguments *arguments);
/* Returns whether a key is selected. The key must start with selection_prefix(). */
bool selection_contains(const struct arguments *arguments, struct bytes key);
/* Returns the literal prefix that all patterns of --match share. Reading only that range is faster,
 * and may be all that the user's roles allow. */
struct bytes selection_start_of_patterns(const struct arguments *arguments);
/* Returns whether --match and --exclude alone would select the key. */
bool selection_matches(const struct arguments *arguments, struct bytes key);
/* Returns true only if --exclude leaves out every key that starts with the prefix. */
bool selection_excludes_all(const struct arguments *arguments, struct bytes prefix);
/* Returns a message for the user that no key is selected, with the likely cause. */
const char *selection_explain_empty(const struct arguments *arguments);
/* Returns the command line's KEY, --prefix, --match and --exclude arguments, quoted for a shell, in
 * a malloc'd string. Put the string last in a suggested command, because it may contain "--". */
char *selection_words(const struct arguments *arguments);

/* Returns the PREFIX argument of push or pull with a final slash, in a malloc'd string. Returns
 * NULL if the prefix is empty. */
char *selection_folder(const char *prefix);
