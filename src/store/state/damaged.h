/*
 * damaged: reads what is left of a state, and writes nothing. Transactions work as usual, but stay
 * in memory; one that needs a lost row fails with -EIO.
 */
#pragma once

#include "store/state/gaps.h"
#include "store/state/state.h"

struct damaged_state;

/*
 * Reads all key and value files, and appends the gaps of the key files to `gaps`. If `current` does
 * not lead to a readable manifest, uses the newest state that has one, or returns ERROR_INTERNAL if
 * none has. Other errors are those of state_open().
 */
[[nodiscard]] int damaged_state_open(struct damaged_state **ret, const char *directory,
                                     struct gaps *gaps, struct failure *failure);
/* Creates an empty state, for replaying a log from its first entry. */
struct damaged_state *damaged_state_new(void);
/* Takes NULL; returns NULL. */
struct damaged_state *damaged_state_close(struct damaged_state *damaged);

struct state *damaged_state_get(const struct damaged_state *damaged);
/* Whether all key and value files of the state could be read. */
bool damaged_state_is_whole(const struct damaged_state *damaged);
/* Returns the revision after which the gaps may hide changes to shared records. */
uint64_t damaged_state_hidden_after(const struct damaged_state *damaged);
/* Returns the total that a walk would find if the state were intact: the number of keys, or if
 * `shared` is set, the size of the names of all shared records. */
uint64_t damaged_state_total(const struct damaged_state *damaged, bool shared);

enum certainty {
    RECORD_CURRENT,
    RECORD_WITHOUT_VALUE, /* current, but its value is lost */
    /* A gap may hide a later version or a deletion. A key's value must then not be used. */
    RECORD_DOUBTFUL,
};

/* Visits the newest readable version of each key, in order; if `shared` is set, of each shared
 * record instead. The callback returns 0 or the error with which the walk ends. */
typedef int (*damaged_visit)(void *data, struct bytes key, const struct state_record *record,
                             enum certainty certainty);
[[nodiscard]] int damaged_state_walk(struct damaged_state *damaged, bool shared,
                                     damaged_visit visit, void *data);
