/*
 * The reserve for locks starts at the quota, or at the size of the data if that exceeds the quota.
 * The size alone does not reveal whether the bytes above the quota are ordinary data or locks in
 * the reserve. So the start of the reserve is remembered, and rises only:
 *
 * - when the quota is lowered;
 * - on a new leader, to the size of the keys without a lease, which cannot be locks;
 * - if the data exceeds the end of the reserve, since it cannot have grown that far under this
 *   leader's limit.
 */
#include "service/core/data_limit.h"

#include <sys/param.h>

#include "service/core/core.h"

enum { INNER_RESERVE_DIVISOR = 8 }; /* a reserve within a tiny quota must leave room for data */

static uint64_t data_size(const struct service *service) {
    return state_get_room(service->state).live_bytes;
}

void service_set_data_quota(struct service *service, uint64_t bytes, bool includes_reserve) {
    if (service->data_quota_is_known && bytes > 0 && bytes < (service->data_quota ?: UINT64_MAX))
        service->reserve_start = data_size(service);
    service->data_quota = bytes;
    service->data_quota_includes_reserve = includes_reserve;
    service->data_quota_is_known = true;
}

void data_limit_take_leased_bytes(struct service *service, uint64_t bytes) {
    uint64_t size = service->data_quota > 0 ? data_size(service) : 0;

    service->reserve_start = MAX(service->reserve_start, size - MIN(bytes, size));
}

static uint64_t reserve_size(uint64_t quota, bool includes_reserve) {
    uint64_t size = MIN(MAX(quota / LOCK_RESERVE_DIVISOR, LOCK_RESERVE_MIN), LOCK_RESERVE_MAX);

    return includes_reserve ? MIN(size, quota / INNER_RESERVE_DIVISOR) : size;
}

uint64_t service_ordinary_limit(uint64_t quota, bool includes_reserve) {
    return quota - (includes_reserve ? reserve_size(quota, true) : 0);
}

static uint64_t reserve_end(struct service *service, uint64_t reserve) {
    uint64_t size = data_size(service), quota = service->data_quota;

    if (service->data_quota_includes_reserve)
        return quota;
    if (size < service->reserve_start || size > MAX(service->reserve_start, quota) + reserve)
        service->reserve_start = size;
    return MAX(service->reserve_start, quota) + reserve;
}

uint64_t data_limit_of(const struct call *call) {
    struct service *service = call->service;
    enum lock_write kind =
        call->handler->lock_write ? call->handler->lock_write(call->request) : LOCK_WRITE_NO;
    uint64_t reserve = reserve_size(service->data_quota, service->data_quota_includes_reserve);

    if (kind == LOCK_WRITE_NO)
        return service_ordinary_limit(service->data_quota, service->data_quota_includes_reserve);
    return reserve_end(service, reserve) - (kind == LOCK_WRITE_MAYBE ? reserve / 2 : 0);
}
