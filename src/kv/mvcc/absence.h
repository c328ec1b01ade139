/* Whether a key is missing and has been so since a revision, for conditions of transactions. */
#pragma once

#include "kv/mvcc/scan.h"

/* Sets *ret if the key exists at no revision from `revision` to that of the slice. `logged` and the
 * errors are those of kv_slice_rewind(). */
int kv_absent_since(struct kv_slice *slice, struct bytes key, uint64_t revision, bool logged,
                    bool *ret);
