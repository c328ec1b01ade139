/*
 * pins: the revisions that a node keeps readable although the history has been compacted past them.
 * A pin retains the keys at its revision and the events after that revision, but keeps none of them
 * in memory. Only the oldest pin matters to the state; see kv_retain_from(). All functions run on
 * the loop thread.
 */
#pragma once

#include <stdint.h>

#include "base/list.h"

/* A pin expires as soon as one of these limits is reached. */
struct kv_pin_limits {
    uint64_t time;
    uint64_t free_space; /* the minimum free disk space, in a unit that the caller chooses */
};
#define KV_PIN_UNLIMITED ((struct kv_pin_limits){.time = UINT64_MAX})

/* The owner embeds a zeroed pin in its own struct. A pin must not be moved or freed while it is
 * held. */
struct kv_pin {
    uint64_t revision; /* 0: not held */
    struct kv_pin_limits limits;
    struct list link;
};

struct kv_pins {
    struct list held; /* ordered by revision */
};

void kv_pins_init(struct kv_pins *pins);
/* Releases all pins. */
void kv_pins_deinit(struct kv_pins *pins);
/* The oldest pinned revision; 0 if there is none. */
uint64_t kv_pins_oldest(const struct kv_pins *pins);
/* Releases the pins that have reached a limit. */
void kv_pins_expire(struct kv_pins *pins, uint64_t time, uint64_t free_space);

/* Pins `revision`. If the pin is already held, it moves to that revision. Revision 0 releases
 * it. */
void kv_pin_set(struct kv_pins *pins, struct kv_pin *pin, uint64_t revision,
                struct kv_pin_limits limits);

/* Does nothing if the pin is not held. */
static inline void kv_pin_release(struct kv_pin *pin) {
    if (pin->revision != 0)
        list_remove(&pin->link);
    pin->revision = 0;
}
