/* Definitions for repairs, which both a damaged member and the leader use; see
 * docs/internals/repair.md. */
#pragma once

#include <stdint.h>

#include "base/error.h"

/* The values of the setting Repair=. */
enum repair_policy { REPAIR_NO, REPAIR_YES, REPAIR_EMPTY };

enum {
    REPAIR_TEXT_SIZE = 256,
    /* A member gets at most this many repairs in a row. The count is reset after REPAIR_PERIOD_MS
     * without a repair. */
    REPAIRS_MAX = 3,
    REPAIR_PERIOD_MS = 24 * 3600 * 1000,
};

/*
 * Returns `count`, the number of repairs in a row, or 0 if REPAIR_PERIOD_MS has passed since the
 * last repair. `last` is the time of that repair. Like `now`, it is from the wall clock of the
 * repaired machine. If `last` is far in the future, that clock was wrong, and the result is 0 too.
 */
static inline uint32_t repairs_recent(uint32_t count, uint64_t last, uint64_t now) {
    return (now > last ? now - last : last - now) < REPAIR_PERIOD_MS ? count : 0;
}

/* Part of a node's identity. Identity in proto/peer.proto describes the fields. */
struct repair_request {
    enum damage damage; /* DAMAGE_NONE: there is no request */
    uint64_t cluster_id, member_id;
    uint32_t count;
    uint64_t clock;
    bool stands_in, by_name;
    bool is_empty; /* the cause is that the node has started without any data */
    char cause[REPAIR_TEXT_SIZE], obstacle[REPAIR_TEXT_SIZE];
};

/* Copies as much as fits, as one line of printable ASCII. */
static inline void repair_set_text(char ret[static REPAIR_TEXT_SIZE], const char *text) {
    unsigned i;

    for (i = 0; text[i] && i < REPAIR_TEXT_SIZE - 1; i++)
        ret[i] = (char)(text[i] >= ' ' && text[i] <= '~' ? text[i] : '?');
    ret[i] = '\0';
}

/*
 * A successor is a member that has replaced a damaged one. Its id has the first 16 bits of its
 * predecessor's, 32 random bits, and a fixed ending. Every leader can thus recognize a successor by
 * its id alone. The configuration needs no new field, and stays readable for earlier releases.
 */
enum { SUCCESSOR_ENDING = 0x5ecc };

static inline uint64_t successor_id(uint64_t predecessor, uint32_t random) {
    return predecessor >> 48 << 48 | (uint64_t)random << 16 | SUCCESSOR_ENDING;
}

static inline bool is_successor(uint64_t id) {
    return (uint16_t)id == SUCCESSOR_ENDING;
}

static inline bool is_successor_of(uint64_t id, uint64_t predecessor) {
    return is_successor(id) && predecessor != 0 && id >> 48 == predecessor >> 48;
}
