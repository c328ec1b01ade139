#include "service/core/data_limit.h"

#include <sys/param.h>

#include "base/defect.h"
#include "service/core/core.h"

enum { INNER_RESERVE_DIVISOR = 8 }; /* a reserve within a tiny quota must leave room for data */

void service_set_data_quota(struct service *service, uint64_t bytes, bool includes_reserve) {
    service->data_quota = bytes;
    service->data_quota_includes_reserve = includes_reserve;
}

static uint64_t reserve_size(const struct service *service) {
    uint64_t quota = service->data_quota;
    uint64_t size = MIN(MAX(quota / LOCK_RESERVE_DIVISOR, LOCK_RESERVE_MIN), LOCK_RESERVE_MAX);

    return service->data_quota_includes_reserve ? MIN(size, quota / INNER_RESERVE_DIVISOR) : size;
}

/* The data is beyond the reserve if the quota was lowered. Locks then get the space up to the next
 * multiple of the reserve: a limit that does not move as they use it, nor with a restart. */
static uint64_t reserve_end(const struct service *service, uint64_t reserve) {
    uint64_t size = state_get_room(service->state).live_bytes, quota = service->data_quota;

    if (service->data_quota_includes_reserve || DEFECT(QUOTA_REFUSES_LOCKS))
        return quota;
    if (DEFECT(LOCK_RESERVE_GROWS))
        return size + reserve;
    return size <= quota + reserve ? quota + reserve : roundup(size, reserve);
}

uint64_t data_limit_of(const struct call *call) {
    const struct service *service = call->service;
    enum lock_write kind =
        call->handler->lock_write ? call->handler->lock_write(call->request) : LOCK_WRITE_NO;
    uint64_t reserve = reserve_size(service);

    if (kind == LOCK_WRITE_NO)
        return service->data_quota - (service->data_quota_includes_reserve ? reserve : 0);
    return reserve_end(service, reserve) - (kind == LOCK_WRITE_MAYBE ? reserve / 2 : 0);
}
