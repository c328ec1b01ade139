/*
 * continuation: what a page of a list ends with, so that the next one begins behind its last key.
 * Clients pass it on unread. It fits only the list and the cluster that it was made for.
 */
#pragma once

#include "base/error.h"
#include "base/limits.h"
#include "kv/kv.h"

enum { CONTINUATION_SIZE_MAX = 17 + KEY_SIZE_MAX };

/*
 * `plain`: as members have it that know no transactions, the first key of the next page. A cluster
 * gives these until all its members understand the others, except for reverse lists, which such
 * members do not know either. It takes both also later: a page may be older than its leader.
 */
/* Of a page that ended with the one key, and would have gone on with the other; malloc'd. */
struct buffer continuation_make(uint64_t cluster_id, bool plain, const struct kv_list_options *list,
                                struct bytes last, struct bytes next);
/* Has the list go on from there; it then points into the continuation. A positive code with the
 * failure: it does not fit. */
int continuation_read(uint64_t cluster_id, bool plain, struct bytes continuation,
                      struct kv_list_options *list, struct failure *failure);
