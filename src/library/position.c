#include "library/position.h"

void position_resume(struct position *position) {
    position->seen = 0;
}

static size_t count_known(struct position *position, const Raftkv__V1__WatchResponse *answer) {
    size_t known = 0;

    while (known < answer->n_events && position->seen < position->taken &&
           answer->events[known]->item->modify_revision == position->partly) {
        known++;
        position->seen++;
    }
    return known;
}

size_t position_take(struct position *position, const Raftkv__V1__WatchResponse *answer) {
    size_t known = count_known(position, answer);

    for (size_t i = known; i < answer->n_events; i++) {
        uint64_t revision = answer->events[i]->item->modify_revision;

        position->taken = revision == position->partly ? position->taken + 1 : 1;
        position->partly = position->next = revision;
        position->seen = position->taken;
    }
    if (!answer->more && answer->revision >= position->next)
        position->next = answer->revision + 1;
    return known;
}

void position_skip(struct position *position, uint64_t resume_revision) {
    if (position->next > 0 && resume_revision > position->next)
        position->next = resume_revision;
}
