/* mirror: an exact copy of a range, as docs/guide/watches.md says how to make one: a list, page by
 * page, and a watch from behind the revision of its first page. */
#pragma once

#include "library/client.h"

struct raftkv_client *mirror_client(const struct raftkv_mirror *mirror);
void mirrors_drop(struct raftkv_client *client);
