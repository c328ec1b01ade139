/* Notices that one machine keeps the turn to restart or reboot. The node times that by its own
 * clock, because the time of an old revision is not kept. So a restart of the node starts over. */
#include <stdio.h>
#include <string.h>

#include "base/address.h"
#include "cluster/turn_key.h"
#include "metrics/statistics.h"
#include "proto/bytes.h"
#include "service/core/core.h"
#include "service/monitor/monitor.h"

enum {
    STUCK_MS = 3600 * 1000,
    LOOK_MS = 60 * 1000,
    LOOK_WHILE_STUCK_MS = 1000, /* so that the warning ends when the administrator has acted */
};

void service_watch_turn(struct service *service) {
    struct turn_age *turn = &service->monitor->turn;

    turn->look_at = turn->look_at ?: service->host->now(service->host) + LOOK_MS;
}

/* Everybody may see the status, so it shows nothing of the value but a name. */
static void name_holder(ProtobufCBinaryData value, char ret[static MEMBER_NAME_MAX + 1]) {
    const uint8_t *blank = value.len > 0 ? memchr(value.data, ' ', value.len) : NULL;

    snprintf(ret, MEMBER_NAME_MAX + 1, "%.*s", blank ? (int)(blank - value.data) : 0,
             blank ? (const char *)value.data : "");
    if (!member_name_valid(ret))
        strcpy(ret, "somebody");
}

static void answered(void *data, const Raftkv__V1__Response *response) {
    struct service *service = data;
    struct turn_age *turn = &service->monitor->turn;
    const uint64_t now = service->host->now(service->host);
    const Raftkv__V1__KeyValue *item = response->error ? NULL : response->get->item;

    turn->call = NULL;
    if (response->error)
        return;
    if (!item || item->create_revision != turn->revision) {
        turn->revision = item ? item->create_revision : 0;
        turn->seen_at = now;
    }
    service->stuck_turn[0] = 0;
    if (now - turn->seen_at < STUCK_MS || !item)
        return;
    name_holder(item->value, service->stuck_turn);
}

uint64_t turn_age_deadline(const struct service *service) {
    return service->monitor->turn.look_at ?: UINT64_MAX;
}

void turn_age_tick(struct service *service) {
    Raftkv__V1__GetRequest get = RAFTKV__V1__GET_REQUEST__INIT;
    struct turn_age *turn = &service->monitor->turn;
    const uint64_t now = service->host->now(service->host);

    if (now < turn_age_deadline(service))
        return;
    turn->look_at =
        now + (turn->revision && now - turn->seen_at >= STUCK_MS ? LOOK_WHILE_STUCK_MS : LOOK_MS);
    if (turn->call || service->draining)
        return;
    get.key = bytes_field_of(TURN_KEY);
    get.stale = get.allow_missing = true;
    turn->call =
        service_submit_as_node(service, DOOR_NODE, REQUEST_OF(GET, get, &get), answered, service);
}

void turn_age_drain(struct service *service) {
    if (service->monitor->turn.call)
        service_cancel(service, TAKE(service->monitor->turn.call));
}

void turn_age_add_statistics(const struct service *service, struct statistics *statistics) {
    statistics_add(statistics, STATISTIC_TURN_STUCK, service->stuck_turn,
                   service->stuck_turn[0] != 0);
}
