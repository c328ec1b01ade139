#include "turn/turn.h"

#include <stdio.h>
#include <string.h>
#include <systemd/sd-id128.h>
#include <sys/param.h>

#include "base/check.h"
#include "cluster/turn_key.h"
#include "base/escape.h"
#include "base/memory.h"
#include "proto/bytes.h"
#include "raftkvctl/dbus/bus.h"
#include "turn/system.h"

enum { CALL_MS = 10000, LEASE_MS = 120000 };

/* Returns as transport_call_checked(), and keeps the message of a failure. */
static int call(struct turn *turn, Request *request, Response **ret) {
    struct failure failure;
    int r;

    turn->node = turn->node ?: unit_find_node(turn->unit);
    if (!turn->node)
        return -ENOENT;
    turn->transport = turn->transport ?: transport_bus_new("system", turn->node, 0);
    transport_set_deadline(turn->transport, transport_now() + CALL_MS);
    r = transport_call_checked(turn->transport, request, ret, &failure);
    if (r != 0)
        snprintf(turn->problems, sizeof turn->problems, "%.390s", failure.message);
    if (r < 0 || r == ERROR_UNAVAILABLE || r == ERROR_TIMEOUT) /* the bus may have restarted */
        turn->transport = transport_free(turn->transport);
    return r;
}

struct cluster_facts turn_look(struct turn *turn) {
    Raftkv__V1__StatusRequest status = RAFTKV__V1__STATUS_REQUEST__INIT;
    Raftkv__V1__MembersRequest members = RAFTKV__V1__MEMBERS_REQUEST__INIT;
    _cleanup_(response_free) Response *seen = NULL, *listed = NULL;
    const Raftkv__V1__Health *health;

    status.cluster = members.stale = true;
    if (call(turn, REQUEST_OF(STATUS, status, &status), &seen) != 0)
        return (struct cluster_facts){0};
    (void)call(turn, REQUEST_OF(MEMBERS, members, &members), &listed);
    health = seen->status->health;
    turn->problems[0] = 0;
    for (size_t i = 0, length = 0; health && i < health->n_problems; i++) {
        snprintf(turn->problems + length, sizeof turn->problems - length, "%s%s", i ? "; " : "",
                 health->problems[i]);
        length = strlen(turn->problems);
    }
    return cluster_facts_from(seen->status, listed ? listed->members : NULL);
}

/* Returns ERROR_NOT_FOUND if the turn is free. */
static int get_key(struct turn *turn, Response **ret) {
    Raftkv__V1__GetRequest get = RAFTKV__V1__GET_REQUEST__INIT;

    get.key = bytes_field_of(TURN_KEY);
    return call(turn, REQUEST_OF(GET, get, &get), ret);
}

static int put_key(struct turn *turn, uint64_t lease, Raftkv__V1__Compare *condition) {
    Raftkv__V1__PutRequest put = RAFTKV__V1__PUT_REQUEST__INIT;

    put.key = bytes_field_of(TURN_KEY);
    put.value = bytes_field_of(turn->value);
    put.lease = lease;
    put.only_if = condition;
    return call(turn, REQUEST_OF(PUT, put, &put), NULL);
}

struct boot {
    char machine[SD_ID128_STRING_MAX], id[sizeof "01234567-0123-0123-0123-0123456789ab"];
};

static struct boot this_boot(void) {
    sd_id128_t machine = SD_ID128_NULL, id;
    struct boot boot;

    (void)sd_id128_get_machine(&machine); /* without one, the member's name decides alone */
    check(sd_id128_get_boot(&id) >= 0);
    sd_id128_to_string(machine, boot.machine);
    snprintf(boot.id, sizeof boot.id, SD_ID128_UUID_FORMAT_STR, SD_ID128_FORMAT_VAL(id));
    return boot;
}

static void name_holder(struct turn *turn, ProtobufCBinaryData value) {
    _cleanup_free_ char *holder =
        xasprintf("%.*s", (int)MIN(value.len, 100), value.len ? (const char *)value.data : "");
    char escaped[128];

    holder[strcspn(holder, " ")] = 0;
    snprintf(turn->problems, sizeof turn->problems, "%s has the turn",
             escape_line(escaped, sizeof escaped, holder));
}

bool turn_take(struct turn *turn, bool reboots) {
    Raftkv__V1__GrantLeaseRequest grant = RAFTKV__V1__GRANT_LEASE_REQUEST__INIT;
    Raftkv__V1__Compare is_free = RAFTKV__V1__COMPARE__INIT;
    _cleanup_(response_free) Response *found = NULL, *granted = NULL;
    const struct boot boot = this_boot();
    int r;

    /* Reading first keeps a long wait out of the cluster's log. */
    r = get_key(turn, &found);
    if (r == 0)
        name_holder(turn, found->get->item->value);
    if (r != ERROR_NOT_FOUND)
        return false;
    turn->problems[0] = 0;
    grant.ttl_ms = LEASE_MS;
    if (call(turn, REQUEST_OF(GRANT_LEASE, grant_lease, &grant), &granted) != 0)
        return false;
    turn->lease = granted->grant_lease->lease;
    free(turn->value);
    turn->value = reboots ? xasprintf("%s %s %s reboot", turn->node, boot.machine, boot.id)
                          : xasprintf("%s restart", turn->node);
    is_free.target_case = RAFTKV__V1__COMPARE__TARGET_EXISTS;
    if (put_key(turn, turn->lease, &is_free) != 0) {
        turn_release(turn);
        return false;
    }
    turn->taken_at = transport_now();
    return true;
}

bool turn_keep(struct turn *turn) {
    Raftkv__V1__RenewLeasesRequest renew = RAFTKV__V1__RENEW_LEASES_REQUEST__INIT;
    _cleanup_(response_free) Response *found = NULL;

    renew.leases = &turn->lease;
    renew.n_leases = 1;
    return turn->taken_at != 0 &&
           call(turn, REQUEST_OF(RENEW_LEASES, renew_leases, &renew), NULL) == 0 &&
           get_key(turn, &found) == 0 && found->get->item->lease == turn->lease;
}

static Raftkv__V1__Compare has_own_value(const struct turn *turn) {
    Raftkv__V1__Compare compare = RAFTKV__V1__COMPARE__INIT;

    compare.target_case = RAFTKV__V1__COMPARE__TARGET_VALUE;
    compare.value = bytes_field_of(turn->value);
    return compare;
}

bool turn_make_permanent(struct turn *turn) {
    Raftkv__V1__Compare is_own = has_own_value(turn);

    turn->may_be_permanent = true;
    return put_key(turn, 0, &is_own) == 0;
}

static bool delete_permanent(struct turn *turn) {
    Raftkv__V1__DeleteRequest delete = RAFTKV__V1__DELETE_REQUEST__INIT;
    Raftkv__V1__Compare is_own = has_own_value(turn);
    int r;

    delete.key = bytes_field_of(TURN_KEY);
    delete.only_if = &is_own;
    r = call(turn, REQUEST_OF(DELETE, delete_, &delete), NULL);
    return r == 0 || r == ERROR_COMPARE_FAILED;
}

bool turn_release(struct turn *turn) {
    Raftkv__V1__RevokeLeaseRequest revoke = RAFTKV__V1__REVOKE_LEASE_REQUEST__INIT;

    revoke.lease = turn->lease;
    if (turn->lease != 0) /* after a failure, the lease expires */
        (void)call(turn, REQUEST_OF(REVOKE_LEASE, revoke_lease, &revoke), NULL);
    turn->lease = turn->taken_at = 0;
    turn->may_be_permanent = turn->may_be_permanent && !delete_permanent(turn);
    return !turn->may_be_permanent;
}

/* Cloned machines may share their ID, so the name must match too. */
static bool is_of_earlier_boot(const struct turn *turn, const char *value) {
    const struct boot boot = this_boot();
    char name[65], machine[65], id[65];

    return sscanf(value, "%64s %64s %64s", name, machine, id) == 3 &&
           strcmp(machine, boot.machine) == 0 && strcmp(id, boot.id) != 0 &&
           strcmp(name, turn->node) == 0;
}

bool turn_release_leftover(struct turn *turn) {
    _cleanup_(response_free) Response *found = NULL;
    const Raftkv__V1__KeyValue *item;
    const int r = get_key(turn, &found);

    if (r != 0)
        return r == ERROR_NOT_FOUND;
    item = found->get->item;
    if (item->value.len == 0)
        return true;
    free(turn->value);
    turn->value = xasprintf("%.*s", (int)item->value.len, (const char *)item->value.data);
    return !is_of_earlier_boot(turn, turn->value) || delete_permanent(turn);
}

void turn_deinit(struct turn *turn) {
    transport_free(turn->transport);
    free(turn->node);
    free(turn->value);
}
