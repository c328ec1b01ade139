/*
 * overlay: copy-on-write access to the two B-trees of an old state. Berkeley DB opens sparse files
 * of the same size, and a hook reads a page from the original file unless the library has written
 * that page. Recovery thus needs space only for the pages that it changes.
 *
 * The hooks are global, so a process has one overlay at a time.
 */
#pragma once

#include <stdint.h>

enum { OLD_PAGE_SIZE = 8192 };

/* The trees, numbered as in the page journal. */
enum old_tree { OLD_KEYS, OLD_META, OLD_TREES };

const char *old_tree_name(enum old_tree tree);

/* Creates the tree's sparse file in `scratch`. Negative errno. */
[[nodiscard]] int overlay_add(enum old_tree tree, const char *directory, const char *scratch);
[[nodiscard]] int overlay_write_page(enum old_tree tree, uint32_t number, const void *page);
/* Makes later reads treat a page of zeros as damage. Berkeley DB would otherwise mistake such a
 * page for the end of the tree. */
void overlay_end_recovery(void);
/* Returns the negative errno of a failed read, or 0 if none has failed. Berkeley DB may have
 * ignored the failure. */
[[nodiscard]] int overlay_error(void);
void overlay_close(void);
