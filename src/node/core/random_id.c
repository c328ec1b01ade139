#include "node/core/core.h"

uint64_t node_random_id(struct host *host) {
    uint64_t id;

    do
        id = host->random(host);
    while (id == 0 || is_successor(id));
    return id;
}
