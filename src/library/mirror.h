/* mirror: an exact copy of a range, as docs/guide/watches.md says how to make one: a list, page by page,
 * and a watch from behind the revision of its first page. */
#pragma once

#include "library/client.h"

void mirrors_drop(struct raftkv_client *client);
