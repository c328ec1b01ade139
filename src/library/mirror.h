/* mirror: an exact copy of a range, by the method in docs/guide/watches.md: a paged list, and a
 * watch that starts after the revision of the first page. */
#pragma once

#include "library/client.h"

struct mirror_options {
    uint32_t limit_ms; /* it fails after this long without a node; 0: never */
    /* Called between revisions, when the copy is exact. May be NULL. */
    void (*exact)(void *data, uint64_t revision);
};

struct raftkv_mirror *mirror_new(struct raftkv_client *client, struct raftkv_range range,
                                 struct mirror_options options, raftkv_mirror_callback callback,
                                 void *data);
struct raftkv_client *mirror_client(const struct raftkv_mirror *mirror);
void mirrors_drop(struct raftkv_client *client);
