/* scrub_record: what a scrub remembers across restarts, in the file `scrub`. */
#pragma once

#include "store/scrub/inventory.h"

#define SCRUB_RECORD_NAME "scrub"

struct finding {               /* A damaged file. */
    char name[ITEM_NAME_SIZE]; /* the name of its item in the inventory */
    int error;                 /* the negative errno with which its check has failed */
    bool absent;               /* it has failed inventory_check_presence() */
    bool doubtful;             /* it may have been repaired or replaced, and is to be read again */
    bool retries;              /* it is to be read again, and counts as damaged meanwhile */
    bool is_invalid; /* a reader has rejected its contents, although the checksums may match */
};

struct scrub_record {
    uint64_t finished_at; /* the end of the last pass, in ms since 1970; 0: there was none */
    enum item_kind kind;  /* where the pass continues; ITEM_KINDS: none is in progress */
    uint64_t number;
    struct item_check check;
    struct finding *findings;
    size_t finding_count;
};

/* Reads the record. If the file cannot be read, returns the record of a node that was never
 * scrubbed. */
struct scrub_record scrub_record_read(const char *directory);
/* Returns 0 or a negative errno. */
[[nodiscard]] int scrub_record_write(const char *directory, const struct scrub_record *record);
void scrub_record_deinit(struct scrub_record *record);

/* Returns the finding for the file of this name, or NULL. */
struct finding *scrub_record_find(const struct scrub_record *record, const char *name);
struct finding *scrub_record_add(struct scrub_record *record, const char *name);
void scrub_record_remove(struct scrub_record *record, struct finding *finding);
