#include "service/core/pinning.h"

#include "base/memory.h"
#include "service/core/core.h"

enum { CHECK_MS = 500 };

struct retain_job {
    struct job job;
    struct state *state;
    uint64_t revision;
};

bool pinning_is_compacted(const struct service *service, uint64_t revision) {
    return revision + 1 < service->compacted_revision;
}

/* Sets a pin that expires after `milliseconds`. A pin keeps the history from shrinking, so the pin
 * also expires before the disk is too full for writes. */
void pinning_set_expiring(struct service *service, struct kv_pin *pin, uint64_t revision,
                          uint64_t milliseconds) {
    const struct kv_pin_limits limits = {
        .time = service->host->now(service->host) + milliseconds,
        .free_space = member_capacity(service->member) / 2,
    };

    kv_pin_set(&service->pinning.pins, pin, revision, limits);
}

void service_pin(struct service *service, struct kv_pin *pin, uint64_t revision) {
    /* Do not pin a compacted revision: overlapping pins could retain it indefinitely. */
    if (revision == 0 || pinning_is_compacted(service, revision))
        return;
    if (pin->revision == 0)
        pinning_set_expiring(service, pin, revision, RESPONSE_PIN_MS);
    else if (revision < pin->revision)
        kv_pin_set(&service->pinning.pins, pin, revision, pin->limits);
}

uint64_t service_take_oldest_pin(struct service *service) {
    service->pinning.retained = kv_pins_oldest(&service->pinning.pins);
    return service->pinning.retained;
}

static void run_retain(struct job *job) {
    const struct retain_job *retain = container_of(job, struct retain_job, job);

    kv_retain_from(retain->state, retain->revision);
}

static void retain_done(struct job *job) {
    free(container_of(job, struct retain_job, job));
}

/* A pin costs nothing until the history is compacted past it, so no pin expires before then. */
uint64_t pinning_deadline(const struct service *service) {
    const struct pinning *pinning = &service->pinning;

    if (pinning->retained == 0 || !pinning_is_compacted(service, pinning->retained))
        return UINT64_MAX;
    return pinning->check_at;
}

void pinning_tick(struct service *service) {
    struct pinning *pinning = &service->pinning;
    uint64_t now = service->host->now(service->host);
    struct retain_job *retain;

    if (now < pinning_deadline(service))
        return;
    pinning->check_at = now + CHECK_MS;
    kv_pins_expire(&pinning->pins, now, member_capacity(service->member));
    if (kv_pins_oldest(&pinning->pins) == pinning->retained)
        return;
    retain = xmalloc(sizeof *retain);
    *retain = (struct retain_job){
        .job = {.run = run_retain, .done = retain_done},
        .state = service->state,
        .revision = service_take_oldest_pin(service),
    };
    service->host->submit(service->host, LANE_STATE, &retain->job);
}
