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
int overlay_add(enum old_tree tree, const char *directory, const char *scratch);
int overlay_write_page(enum old_tree tree, uint32_t number, const void *page);
/* From now on a page of zeros is damage. Berkeley DB would take it for the end of the tree. */
void overlay_end_recovery(void);
/* The negative errno of a failed read, which Berkeley DB may have ignored; or 0. */
int overlay_error(void);
void overlay_close(void);
