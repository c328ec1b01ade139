#include "kv/mvcc/pins.h"

#include "base/memory.h"

static struct kv_pin *pin_of(struct list *link) {
    return container_of(link, struct kv_pin, link);
}

void kv_pins_init(struct kv_pins *pins) {
    list_init(&pins->held);
}

void kv_pins_deinit(struct kv_pins *pins) {
    while (!list_empty(&pins->held))
        kv_pin_release(pin_of(pins->held.next));
}

uint64_t kv_pins_oldest(const struct kv_pins *pins) {
    return list_empty(&pins->held) ? 0 : pin_of(pins->held.next)->revision;
}

void kv_pins_expire(struct kv_pins *pins, uint64_t time, uint64_t free_space) {
    for (struct list *each = pins->held.next, *next; each != &pins->held; each = next) {
        struct kv_pin *pin = pin_of(each);

        next = each->next;
        if (time >= pin->limits.time || free_space < pin->limits.free_space)
            kv_pin_release(pin);
    }
}

void kv_pin_set(struct kv_pins *pins, struct kv_pin *pin, uint64_t revision,
                struct kv_pin_limits limits) {
    struct list *successor = &pins->held;

    kv_pin_release(pin);
    if (revision == 0)
        return;
    /* Most pins are the newest, so the search starts at the end. */
    while (successor->previous != &pins->held && pin_of(successor->previous)->revision > revision)
        successor = successor->previous;
    pin->revision = revision;
    pin->limits = limits;
    list_append(successor, &pin->link);
}
