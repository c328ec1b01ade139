/* Declarations used by the source files that implement offline_salvage(). */
#pragma once

#include "offline/offline.h"
#include "store/state/damaged.h"

struct salvage_report {
    const struct salvage_options *options;
    bool has_loss;
};

/* The state to save, with as much of the log applied as possible. Zero-initialize it. */
struct salvage_source {
    struct damaged_state *state;
    struct gaps gaps;
    bool has_all_access; /* the log shows that the gaps hide no change to users or roles */
    /* If the state was converted from an old format, the directory of the converted copy; otherwise
     * NULL. */
    char *temporary;
    /* These two fields are only for a converted state, whose own totals do not include the lost
     * records. `lacks_rows` is set if the conversion has lost records. */
    bool lacks_rows;
    uint64_t keys; /* the expected number of keys; see upgrade_salvage() */
};

/* salvage_source.c */

/* Opens the source, and reports the revisions that it lacks. Close it even after a failure. */
[[nodiscard]] int salvage_source_open(struct salvage_source *source,
                                      const struct directory *directory,
                                      struct salvage_report *report, struct failure *failure);
void salvage_source_close(struct salvage_source *source);

/* salvage_report.c */

void salvage_note(const struct salvage_report *report, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Reports a loss, in a line that starts with "Missing ". */
void salvage_missing(struct salvage_report *report, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void salvage_missing_range(struct salvage_report *report, const struct gap *gap);
/* Returns the key in double quotes, with \xNN for quotes, backslashes and all but printable ASCII.
 * The caller frees it. */
char *salvage_quote(struct bytes key);
