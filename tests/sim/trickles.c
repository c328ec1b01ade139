#include "trickles.h"

#include "admin.h"
#include "images.h"
#include "network.h"

static struct {
    bool stopped;
    unsigned to; /* the machine whose links are slow; 0: none */
    struct happening happening;
} trickles;

static void set_bandwidth(uint64_t bandwidth) {
    for (unsigned from = 1; from <= machine_count; from++)
        network_trickle(from, trickles.to, bandwidth);
}

static void end(void) {
    set_bandwidth(0);
    trickles.to = 0;
}

static void next(struct happening *happening) {
    if (trickles.stopped)
        return;
    world_after(chance_between(100 * MS, 3 * SECOND), happening, next);
    if (trickles.to != 0) {
        if (chance_one_in(2))
            admin_transfer();
        else
            end();
        return;
    }
    trickles.to = (unsigned)chance_between(1, machine_count);
    record("messages trickle to n%u", trickles.to);
    set_bandwidth(chance_latency(500, 10 * 1000));
}

void trickles_start(uint64_t seed) {
    if (seed % 10 == 1 || images_are_active())
        world_after(SECOND, &trickles.happening, next);
}

void trickles_stop(void) {
    trickles.stopped = true;
    end();
}
