/* A continuation ends a page of a list, and makes the next page start after its last key. It is
 * opaque to clients, and valid only for the list and the cluster that it was created for. */
#pragma once

#include "base/error.h"
#include "base/limits.h"
#include "kv/kv.h"

enum { CONTINUATION_SIZE_MAX = 17 + KEY_SIZE_MAX };

/* In both functions, `plain` selects the format of protocol 1, in which the continuation is just
 * the first key of the next page. A cluster uses that format until all members speak protocol 2,
 * except for reverse lists, which protocol 1 lacks. Both formats are accepted afterwards too,
 * because a page may date from before the upgrade. */
/* Creates the continuation of a page whose last key is `last`, and whose next key is `next`. The
 * caller frees the buffer. */
struct buffer continuation_make(uint64_t cluster_id, bool plain, const struct kv_list_options *list,
                                struct bytes last, struct bytes next);
/* Makes the list resume at the continuation. `list` then points into the continuation's bytes.
 * Fails with a positive code if the continuation does not match. */
int continuation_read(uint64_t cluster_id, bool plain, struct bytes continuation,
                      struct kv_list_options *list, struct failure *failure);
