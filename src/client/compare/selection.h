/* The keys that a command line selects: KEY, or --prefix narrowed by --match and --exclude. */
#pragma once

#include "base/memory.h"
#include "client/core/options.h"

/* Returns a sentence about what is wrong with the selection, or NULL. */
const char *selection_check(const struct arguments *arguments);
/* KEY, or NULL for a range. */
const char *selection_key(const struct arguments *arguments);
/* What all selected keys start with. It may be empty. */
struct bytes selection_prefix(const struct arguments *arguments);
/* For a key that has this prefix. */
bool selection_contains(const struct arguments *arguments, struct bytes key);
/* Says that no key is selected, with the likely cause. */
const char *selection_explain_empty(const struct arguments *arguments);
/* The selection as words for a shell, which must come last in a command. Malloc'd. */
char *selection_words(const struct arguments *arguments);

/* The PREFIX of push or pull, with a final slash. Returns a malloc'd string, or NULL for "". */
char *selection_folder(const char *prefix);
