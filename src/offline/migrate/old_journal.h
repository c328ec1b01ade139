/* The page journal of an old state: copies of pages that a power failure may have torn. */
#pragma once

/* Copies to the overlay the journal's pages that may not have been written to their B-trees.
 * Returns 0 or a negative errno. */
[[nodiscard]] int old_journal_replay(const char *directory);
