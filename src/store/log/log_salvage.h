/* log_salvage: reads what is left of a damaged log, without Berkeley DB, and writes nothing. */
#pragma once

#include "store/log/log.h"

struct log_salvage {
    /* The entries after `after_index` of log_salvage_read(), up to the first that is lost. */
    struct log_entry *entries;
    size_t count;
    uint64_t last_index; /* of the log, as far as it is known */
    bool has_end; /* the end of the log was found: nothing suggests that later records are lost */
};

/* Reads the entries that follow `after_index` into memory. `after_term` is the term of the entry at
 * that index, or 0 if it is unknown. Ignores the records of other members, unless `member_id` is
 * 0. */
struct log_salvage log_salvage_read(const char *directory, uint64_t member_id, uint64_t after_index,
                                    uint64_t after_term);
void log_salvage_deinit(struct log_salvage *salvage);
