/* cluster_ids: a short list of cluster IDs, such as those that a restored cluster replaces. */
#pragma once

#include <stddef.h>
#include <stdint.h>

enum { CLUSTER_IDS_MAX = 16 };

/* The oldest is first. There are no duplicates, and no ID is 0. */
struct cluster_ids {
    size_t count;
    uint64_t ids[CLUSTER_IDS_MAX];
};

/* Hexadecimal IDs of 16 digits with commas between them, or "none". */
struct cluster_ids_text {
    char text[CLUSTER_IDS_MAX * sizeof "0123456789abcdef"];
};

bool cluster_ids_have(const struct cluster_ids *list, uint64_t id);
/* These functions append IDs, except 0 and those already listed. If the list is full, its oldest ID
 * is dropped. */
void cluster_ids_add(struct cluster_ids *list, uint64_t id);
void cluster_ids_add_all(struct cluster_ids *list, const uint64_t *ids, size_t count);

struct cluster_ids_text cluster_ids_format(const struct cluster_ids *list);
/* Parses the form of struct cluster_ids_text. Returns false for any other text. */
bool cluster_ids_parse(const char *text, struct cluster_ids *ret);
/* Returns the IDs in the line "replaces=" of `lines`, a text in the format of base/store_text.h.
 * Returns an empty list if that line is missing or invalid. */
struct cluster_ids cluster_ids_find_replaced(const char *lines);
