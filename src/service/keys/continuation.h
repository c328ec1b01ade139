/* A continuation ends a page of a list, and makes the next page start after its last key. It is
 * opaque to clients, and valid only for the list and the cluster that it was created for. */
#pragma once

#include "base/error.h"
#include "base/limits.h"
#include "kv/kv.h"

enum { CONTINUATION_SIZE_MAX = 17 + KEY_SIZE_MAX };

/* Creates the continuation of a page whose last key is `last`. The caller frees the buffer. */
struct buffer continuation_make(uint64_t cluster_id, const struct kv_list_options *list,
                                struct bytes last);
/* Makes the list resume at the continuation. `list` then points into the continuation's bytes.
 * Fails with a positive code if the continuation does not match. */
[[nodiscard]] int continuation_read(uint64_t cluster_id, struct bytes continuation,
                                    struct kv_list_options *list, struct failure *failure);
